using System.Reflection;
using Xunit.v3;

namespace RaftKv;

/// <summary>Keeps a test that takes seconds out of a plain <c>dotnet test</c>. RAFTKV_LONG=1 and .ci/run include it.</summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class LongAttribute : BeforeAfterTestAttribute, ITraitAttribute
{
    public static bool IsEnabled => Environment.GetEnvironmentVariable("RAFTKV_LONG") == "1";

    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("Category", "Long")];

    // A test program that is started directly does not get the filter of Directory.Build.targets.
    public override void Before(MethodInfo methodUnderTest, IXunitTest test) => Assert.SkipUnless(IsEnabled, "It takes long: RAFTKV_LONG=1 runs it.");
}
