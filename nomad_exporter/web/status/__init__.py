"""The status page at ``/``: its content as values, and the rendering of these values as HTML and as text."""
