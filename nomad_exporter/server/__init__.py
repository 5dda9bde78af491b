"""The HTTP server of the exporter.

A client passes these modules, from its first byte to the response:

- ``listen``: the sockets
- ``uvicorn``: the accepted connection and its handshake, with the context that ``tls`` builds
- ``protocol``: the number of connections, and the size and the time of each request and response
- ``http``: requests and responses as values
- ``guard``: the rate limit and the password
- ``lanes``: threads for responses that take long

``systemd`` reports to the service manager.
"""
