// What a process adds to a bug report, and the gRPC service ProcessReports.
#pragma once

#include <memory>

namespace grpc {
class Service;
}
namespace terrane::v1 {
class ProcessReport;
}

namespace terrane::health {

// Blocks as long as the metrics do.
void ReportOwnProcess(v1::ProcessReport* report);

// A process with several roles needs only one, that of its proxy.
std::unique_ptr<grpc::Service> MakeProcessReportService();

}  // namespace terrane::health
