#include "cluster/health/process_reports.h"

#include "cluster/health/redaction.h"
#include "common/runtime/executor.h"
#include "common/runtime/metrics.h"
#include "common/runtime/process_record.h"
#include "net/rpc/unary.h"
#include "terrane/v1/diagnostics.stubs.h"

namespace terrane::health {
namespace {

class ProcessReportService final : public v1::ProcessReports::CallbackService {
 public:
  grpc::ServerUnaryReactor* Get(grpc::CallbackServerContext* context, const v1::GetProcessReportRequest*,
                                v1::ProcessReport* report) override {
    return rpc::RunBlocking(context, &worker_, [report](const rpc::Call&) {
      ReportOwnProcess(report);
      return absl::OkStatus();
    });
  }

 private:
  Executor worker_{"report", 1, 16};
};

}  // namespace

void ReportOwnProcess(v1::ProcessReport* report) {
  const ProcessRecord& record = ProcessRecord::OfProcess();
  for (std::string& setting : record.Settings()) report->add_settings(std::move(setting));
  for (const std::string& line : record.LogLines()) report->add_log(RedactLogLine(line));
  report->set_metrics(metrics::Scrape());
}

std::unique_ptr<grpc::Service> MakeProcessReportService() {
  return std::make_unique<ProcessReportService>();
}

}  // namespace terrane::health
