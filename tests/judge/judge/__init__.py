"""The application-side judge: see ../README.md."""
