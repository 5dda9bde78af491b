"""The quorum verdict: whether a cluster survives without a server."""
