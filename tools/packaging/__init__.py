"""What is released, and how it is built. Two builds of one commit in one checkout are identical."""
