"""The axes, in one module for each area. Every module in this folder is loaded."""
