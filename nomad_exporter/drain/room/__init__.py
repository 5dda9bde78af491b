"""Which services would lack allocations for want of room if one client were lost.

``read`` reads a region when it is calm, and ``shortages`` judges it with the parts of ``drain``.

Only a certain no is reported. A region without a shortage may still fail to replace the allocations of a client.
"""
