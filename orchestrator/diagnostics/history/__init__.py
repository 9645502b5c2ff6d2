"""What the recorded versions of an object show.

``chain`` finds the writes that led to its state, and ``overwrites`` finds two managers that keep changing one field.
"""
