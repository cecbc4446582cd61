"""The code that the benchmark scripts share. Importing this package also makes tests/harness importable. See ../README.md."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
