truss_test(display SOURCES value_display_test.cc transaction_test.cc LINK display json mvcc tool common protobuf::libprotobuf)
