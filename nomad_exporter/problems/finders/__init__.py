"""The finders: pure functions that return the problems in a situation, with one module for each thing that can fail.

``all_problems.py`` runs all finders, and lets ``causes.py`` connect effects to their causes.
"""
