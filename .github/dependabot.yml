version: 2
updates:
  - package-ecosystem: pip
    directory: /
    versioning-strategy: increase-if-necessary # Lower bounds stay low.
    schedule:
      interval: weekly
  - package-ecosystem: npm
    directory: /orchestrator/ui/web
    schedule:
      interval: monthly
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
