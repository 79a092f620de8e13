// Serves Jobs (jobs.proto).
#pragma once

#include <grpcpp/impl/service_type.h>

#include <memory>

#include "common/runtime/executor.h"
#include "metadata/jobs/job_list.h"
#include "metadata/jobs/job_loop.h"

namespace terrane::metadata {

// All must outlive the service.
std::unique_ptr<grpc::Service> MakeJobsService(const JobSources& sources, JobLoop* loop, Executor* executor);

}  // namespace terrane::metadata
