"""Which services would lack allocations for want of room if one client were lost.

``timing`` says when a region is read, ``read`` reads it, and ``shortages`` judges it with the parts of ``drain``.

Only a certain no is reported. A region without a shortage may still fail to replace the allocations of a client.
"""
