"""The subject ``nodes``: the clients of a region, as its servers know them."""
