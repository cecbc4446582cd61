truss_test(json SOURCES json_test.cc LINK json common)
