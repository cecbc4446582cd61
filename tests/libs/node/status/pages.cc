// pages DIRECTORY: writes the pages of healthy and unhealthy sample clusters for visual review.
#include <fstream>
#include <iostream>

#include "overviews.h"

using namespace truss::ui;
using namespace truss::ui::testing;

int main(int argc, char** argv) {
  const std::string directory = argc > 1 ? argv[1] : ".";
  const std::pair<const char*, Overview> all[] = {{"calm", calm()},
                                                  {"loaded", loaded()},
                                                  {"troubled", troubled()},
                                                  {"alone", alone()},
                                                  {"stuck", stuck()}};
  for (const auto& [name, overview] : all) {
    std::ofstream(directory + "/" + name + ".html") << truss::ui::page(overview);
  }
}
