"""The HTTP paths. Each handler makes its response from the site, the request and the current instant."""
