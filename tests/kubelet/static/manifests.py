"""The manifest of a static pod."""

WEB = "apiVersion: v1\nkind: Pod\nmetadata:\n  name: web\nspec:\n  containers:\n  - {name: app, image: 'web:1'}\n"
