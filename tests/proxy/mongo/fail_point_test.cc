#include "gateway_fixture.h"
#include "support/temp_directory.h"

namespace terrane::mongo {
namespace {

TEST_F(GatewayTest, FailsCommandsOnRequestInTheTestProgram) {
  const TempDirectory programs("mongo");
  const std::filesystem::path built = TERRANE_BINARY_DIR "/bin";
  for (const char* name : {"terrane-meta", "terrane-shard"})
    std::filesystem::create_symlink(built / name, programs / name);
  std::filesystem::create_symlink(built / "terrane-test-proxy", programs / "terrane-proxy");
  Start({.shards = 1, .programs = programs.path()});
  const std::string once =
      "{'configureFailPoint': 'failCommand', 'mode': {'times': 1}, 'data': {'failCommands': ['ping'], ";
  Do(once + "'errorCode': 189, 'errorLabels': ['L']}}");
  Do("{'hello': 1}");
  EXPECT_THAT(Run("{'ping': 1}"), AllOf(HasSubstr("'code': 189"), HasSubstr("'errorLabels': ['L']")));
  Do("{'ping': 1}");
  Do(once + "'writeConcernError': {'code': 91}}}");
  EXPECT_EQ(Run("{'ping': 1}"), "{'writeConcernError': {'code': 91}, 'ok': 1.0}");
  Do(once + "'closeConnection': true}}");
  EXPECT_EQ(Run("{'ping': 1}"), "{'closed': true}");
}

}  // namespace

}  // namespace terrane::mongo
