module truss/tests/x509

go 1.27
