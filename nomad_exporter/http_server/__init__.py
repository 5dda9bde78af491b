"""The HTTP server of the exporter.

A request passes these modules, from its first byte to the response:

- ``listen``: opens the listening sockets
- ``server``: accepts the connection and performs the handshake, with the context that ``tls`` builds
- ``connection_limit``: chooses a connection to close if there are too many
- ``protocol``: limits the duration of each request and response, and has ``request_limits`` check the sizes
- ``uvicorn``: reads the request, and later writes the response
- ``asgi``: turns the request into an ``http.Request``, and sends the ``http.Response``
- ``guard``: applies the rate limit, and verifies the password
- ``lanes``: runs slow handlers in threads

``tasks`` starts the background tasks of the server, and ``systemd`` reports to the service manager.
"""
