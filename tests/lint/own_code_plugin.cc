// A plugin of clang-tidy that leads all checks past the declarations of system headers. clang-tidy spends most of its time
// there, and then discards what it has found. Checks still see what our code uses of those headers.
#include <clang-tidy/ClangTidyCheck.h>
#include <clang-tidy/ClangTidyModule.h>

#include <set>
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
    // bugprone-forward-declaration-namespace compares our declarations with all classes of the same name.
    std::set<const clang::IdentifierInfo*> undefined;
    for (const clang::CXXRecordDecl* record : ours) {
      if (!record->hasDefinition()) undefined.insert(record->getIdentifier());
    }
    for (clang::CXXRecordDecl* record : theirs) {
      if (undefined.count(record->getIdentifier()) != 0) scope.push_back(record);
    }
    result.Context->setTraversalScope(scope);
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
