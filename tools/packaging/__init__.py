"""What is released, and how it is built. Two builds of one commit with the same tools are identical."""
