"""The HTTP server of the exporter.

A request passes these modules, from its first byte to the response:

- ``listen``: opens the listening sockets
- ``accept``: accepts the connection and performs the handshake, with the context that ``tls`` builds
- ``connection_limit``: chooses a connection to close if there are too many
- ``protocol``: limits the duration of each request and response, and has ``request_limits`` check the sizes
- ``uvicorn``: reads the request, and later writes the response
- ``asgi``: turns the request into an ``http.Request``, and sends the ``http.Response``
- ``guard``: applies the rate limit, and has ``passwords`` verify the password
- ``lanes``: runs slow handlers in threads

``server`` starts and stops the server, ``tasks`` starts its background tasks, and ``systemd`` reports to the service
manager.
"""
