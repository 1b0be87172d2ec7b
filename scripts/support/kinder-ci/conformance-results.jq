# From a report of ginkgo: a line with the result and the name of each test that was selected, and of each failure around the tests.

# No stand-in fits two tests. One reads Alpine's name in the image kitten, and one expects this error in the words of BusyBox's shell.
def lacks_image:
  (.CapturedGinkgoWriterOutput // "" | test("Failed to pull image \"registry.k8s.io/e2e-test-images/kitten:[^\n]*: not found"))
  or (.Failure.Message // "" | contains("/bin/sh: line 1: /file: Read-only file system"));

.[].SpecReports[]
| select(.State != "skipped" and .State != "pending" and (.LeafNodeType == "It" or .State != "passed"))
| (if .State == "passed" then "passed" elif lacks_image then "lacks-image" else "failed" end) as $result
| "\($result)\t\((.ContainerHierarchyTexts // []) + [.LeafNodeText] | join(" "))"
