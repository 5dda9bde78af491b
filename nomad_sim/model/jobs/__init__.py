"""Jobs: their specifications, a small scheduler, and the tables in which the servers of a region keep them."""
