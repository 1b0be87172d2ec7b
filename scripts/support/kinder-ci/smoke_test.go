// Takes the place of Kubernetes' conformance suite (e2e.test) in the shapes of scripts/verify kinder, which would take hours with it.
// It takes the flags that kinder's workflows pass, runs under the real ginkgo, and has one spec: joinder's smoke test.
package smoke

import (
	"flag"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
)

var (
	kubeconfig = flag.String("kubeconfig", "", "kinder's kubeconfig, whose name ends with that of the cluster")
	_          = flag.String("report-dir", "", "ignored")
	_          = flag.String("report-prefix", "", "ignored")
	_          = flag.Bool("disable-log-dump", false, "ignored")
)

var _ = ginkgo.It("reaches a pod through a Service from each node, and resolves a name [Conformance]", func() {
	cluster := strings.TrimPrefix(filepath.Base(*kubeconfig), "kind-config-")

	output, err := exec.Command("kinder", "do", "smoke-test", "--name", cluster).CombinedOutput()

	gomega.Expect(err).NotTo(gomega.HaveOccurred(), "%s", output)
})

func TestSmoke(t *testing.T) {
	gomega.RegisterFailHandler(ginkgo.Fail)
	ginkgo.RunSpecs(t, "joinder's smoke test, in place of the conformance suite")
}
