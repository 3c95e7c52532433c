"""Makes the packages that the judge reuses importable."""

import sys
from pathlib import Path

sys.path.extend(str(Path(__file__).resolve().parents[1] / name) for name in ("faults", "differential"))
