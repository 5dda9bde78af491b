"""The status page on ``/``: what it shows as values, and its HTML and text forms."""
