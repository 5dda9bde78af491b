"""The kinds of panels. What must hold for every panel, such as how it looks without data, is decided here."""
