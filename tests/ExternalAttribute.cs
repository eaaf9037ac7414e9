using Xunit.v3;

namespace RaftKv;

/// <summary>
/// Keeps a test that needs more than the SDK, such as etcd or a build of a release, out of a plain <c>dotnet test</c>. RAFTKV_LONG=1 and .ci/run
/// include it. To mark one row of a theory, give the row the same trait.
/// </summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class ExternalAttribute : Attribute, ITraitAttribute
{
    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("Category", "External")];
}
