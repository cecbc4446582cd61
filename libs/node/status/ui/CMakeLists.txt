truss_library(ui
  SOURCES
    src/addresses.cc
    src/admission.cc
    src/charts.cc
    src/findings.cc
    src/history.cc
    src/html.cc
    src/members.cc
    src/network_findings.cc
    src/round_trips.cc
    src/space_findings.cc
    src/page.cc
    src/ui.cc
    src/cluster_sections.cc
    src/cluster_view.cc
    src/collector.cc
    src/events.cc
    src/survey.cc
  PUBLIC common net cluster server api top
  PRIVATE auth peer OpenSSL::Crypto)
