"""cert-manager by its own chart. Version 1.11 is the last whose programs are in its Go module."""

import shutil
from pathlib import Path

import yaml

from tests.e2e.binaries import require_binary
from tests.e2e.daemon import Daemon, run_command
from tests.operators.building import GoModule, import_image

MODULE = GoModule("github.com/cert-manager/cert-manager", "v1.11.5", shared=False)
PROGRAMS = ("controller", "webhook", "cainjector")
SIGNERS = "featureGates=ExperimentalCertificateSigningRequestControllers=true"


def install(cluster: Daemon, scratch: Path) -> None:
    """Install the chart, with images of the names that it gives them."""
    for program in PROGRAMS:
        import_image(
            f"quay.io/jetstack/cert-manager-{program}:{MODULE.version}", MODULE.program(f"cmd/{program}"), user="1000"
        )
    command = [
        str(require_binary("helm")), "install", "cert-manager", str(build_chart(scratch)),
        "--namespace", "cert-manager", "--create-namespace",
        "--set", SIGNERS, "--set", "startupapicheck.enabled=false", "--wait", "--timeout", "5m",
    ]  # fmt: skip
    run_command(command, cluster.environment(), timeout=360)


def build_chart(scratch: Path) -> Path:
    """The chart as its release makes it: with a version, and with the CustomResourceDefinitions."""
    deploy = MODULE.folder() / "deploy"
    chart_folder = scratch / "cert-manager"
    shutil.copytree(deploy / "charts/cert-manager", chart_folder, copy_function=shutil.copyfile)
    for folder in (chart_folder, chart_folder / "templates"):
        folder.chmod(0o755)  # the module cache is read-only
    chart_metadata = yaml.safe_load((chart_folder / "Chart.template.yaml").read_text())
    chart_metadata |= {"version": MODULE.version, "appVersion": MODULE.version}
    (chart_folder / "Chart.yaml").write_text(yaml.safe_dump(chart_metadata))
    for definition in (deploy / "crds").glob("*.yaml"):
        shutil.copyfile(definition, chart_folder / "templates" / definition.name)
    return chart_folder
