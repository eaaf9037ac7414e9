using System.Reflection;
using Xunit.v3;

namespace RaftKv;

/// <summary>Keeps a test that takes seconds out of a plain <c>dotnet test</c>. RAFTKV_LONG=1 and .ci/run include it.</summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class LongAttribute : BeforeAfterTestAttribute
{
    public static bool IsEnabled => Environment.GetEnvironmentVariable("RAFTKV_LONG") == "1";

    public override void Before(MethodInfo methodUnderTest, IXunitTest test) => Assert.SkipUnless(IsEnabled, "It takes long: RAFTKV_LONG=1 runs it.");
}
