// A plugin of clang-tidy that limits all checks to our own declarations. It also reports a library's class that our code
// declares in the wrong namespace, because clang-tidy hides system headers from its own check for that.
#include <clang-tidy/ClangTidyCheck.h>
#include <clang-tidy/ClangTidyModule.h>

#include <algorithm>
#include <vector>

namespace {

// Adds the classes that are declared directly in namespaces.
void AddClasses(clang::Decl* declaration, std::vector<clang::CXXRecordDecl*>* classes) {
  if (auto* record = llvm::dyn_cast<clang::CXXRecordDecl>(declaration)) classes->push_back(record);
  if (!llvm::isa<clang::NamespaceDecl, clang::LinkageSpecDecl>(declaration)) return;
  for (clang::Decl* inner : llvm::cast<clang::DeclContext>(declaration)->decls()) AddClasses(inner, classes);
}

class OwnCode final : public clang::tidy::ClangTidyCheck {
 public:
  using ClangTidyCheck::ClangTidyCheck;

  // The unit matches before anything within it.
  void registerMatchers(clang::ast_matchers::MatchFinder* finder) override {
    finder->addMatcher(clang::ast_matchers::translationUnitDecl(), this);
  }

  void check(const clang::ast_matchers::MatchFinder::MatchResult& result) override {
    std::vector<clang::Decl*> scope;
    std::vector<clang::CXXRecordDecl*> ours, theirs;
    for (clang::Decl* declaration : result.Context->getTranslationUnitDecl()->decls()) {
      const clang::SourceLocation place = declaration->getLocation();
      const bool is_ours = place.isInvalid() || !result.SourceManager->isInSystemHeader(place);
      if (is_ours) scope.push_back(declaration);
      AddClasses(declaration, is_ours ? &ours : &theirs);
    }
    ReportWrongNamespaces(ours, theirs);
    result.Context->setTraversalScope(scope);
  }

 private:
  // What bugprone-forward-declaration-namespace would find, if clang-tidy showed it the classes of system headers.
  void ReportWrongNamespaces(const std::vector<clang::CXXRecordDecl*>& ours,
                             const std::vector<clang::CXXRecordDecl*>& theirs) {
    for (const clang::CXXRecordDecl* record : ours) {
      if (record->hasDefinition() || record->isReferenced() || record->isImplicit()) continue;
      const auto is_namesake = [&](const clang::CXXRecordDecl* other) {
        return other->getIdentifier() == record->getIdentifier() &&
               other->getCanonicalDecl() != record->getCanonicalDecl();
      };
      if (std::ranges::any_of(theirs, is_namesake))
        diag(record->getLocation(), "%0 is unused, and a library has a class of that name in another namespace")
            << record;
    }
  }
};

class Module final : public clang::tidy::ClangTidyModule {
 public:
  void addCheckFactories(clang::tidy::ClangTidyCheckFactories& factories) override {
    factories.registerCheck<OwnCode>("terrane-own-code");
  }
};

const clang::tidy::ClangTidyModuleRegistry::Add<Module> kRegistration("terrane", "Leaves out system headers");

}  // namespace
