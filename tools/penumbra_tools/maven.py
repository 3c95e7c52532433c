"""Java programs as directories of jars, from Maven Central."""

from __future__ import annotations

import shutil
import subprocess
import tempfile
from pathlib import Path
from xml.sax.saxutils import escape

from .common import ToolError, cache_dir, file_lock

_DEPENDENCY_PLUGIN = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0"


def fetch_jars(program: str, release: str, artifacts: list[str]) -> Path:
    """The directory with these artifacts (GROUP:NAME) and all that they need, downloaded on first use. Two processes
    may ask at once: one downloads, the other waits; a download that was cut short leaves nothing that looks finished,
    since the directory is renamed."""
    root = cache_dir() / program.lower()
    lib = root / release / "lib"
    if lib.is_dir():
        return lib
    with file_lock(root / f"{release}.lock"):
        if lib.is_dir():
            return lib
        mvn = shutil.which("mvn")
        if mvn is None:
            raise ToolError(f"{program} {release} is not in {root} yet and mvn, which downloads it, is missing: "
                            f"install maven (tools/setup does)")
        work = Path(tempfile.mkdtemp(prefix=f"{release}.", dir=root))
        try:
            (work / "pom.xml").write_text(_pom(program, release, artifacts))
            command = [mvn, "-B", "-q", "--strict-checksums", "-Dstyle.color=never",
                       f"{_DEPENDENCY_PLUGIN}:copy-dependencies", "-DincludeScope=runtime", "-DoutputDirectory=lib"]
            done = subprocess.run(command, cwd=work, capture_output=True, text=True, check=False)
            names = [artifact.rpartition(":")[2] for artifact in artifacts]
            if done.returncode != 0 or not all((work / "lib" / f"{name}-{release}.jar").exists() for name in names):
                raise ToolError(f"Maven could not download {', '.join(artifacts)} {release} (exit {done.returncode}); "
                                f"check the network and ~/.m2/settings.xml. Its last lines:\n"
                                + _last_lines(done.stdout + done.stderr, 15))
            work.chmod(0o755)
            work.rename(root / release)
        finally:
            shutil.rmtree(work, ignore_errors=True)
    return lib


def _pom(program: str, release: str, artifacts: list[str]) -> str:
    dependencies = ""
    for artifact in artifacts:
        group, _, name = artifact.partition(":")
        dependencies += f"""    <dependency>
      <groupId>{escape(group)}</groupId>
      <artifactId>{escape(name)}</artifactId>
      <version>{escape(release)}</version>
    </dependency>
"""
    return f"""<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>penumbra</groupId>
  <artifactId>{escape(program.lower())}</artifactId>
  <version>1</version>
  <dependencies>
{dependencies}  </dependencies>
</project>
"""


def _last_lines(text: str, count: int) -> str:
    return "\n".join("    " + line for line in text.strip().splitlines()[-count:])
