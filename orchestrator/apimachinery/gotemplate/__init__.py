"""Templates in the language of Go's package ``text/template``, for data of JSON types. Pure.

``template`` has the API, ``Template(text, functions).render(data)``, and ``errors`` its exception. ``tokens`` splits a
text, ``parser`` makes functions of it, ``values`` has Go's notions of truth, order and text, and ``functions`` the
built-in functions and the commonest of Sprig. ``budget`` limits the work of a rendering.
"""

from orchestrator.apimachinery.gotemplate.errors import TemplateError as TemplateError
from orchestrator.apimachinery.gotemplate.template import Template as Template
