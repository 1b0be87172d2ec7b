paths:
  # dist writes this file, and `dist generate --check` refuses any change to it.
  .github/workflows/release.yml:
    ignore:
    - 'SC2086:info'
    - 'SC2129:style'
    # a form that GitHub has, and actionlint does not know yet
    - 'reusable workflow call "\$/'
    # dist's template has `output` for `outputs`, which is harmless: the line before it names the SBOM too
    - 'property "output" is not defined'
