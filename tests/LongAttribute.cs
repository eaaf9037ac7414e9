using System.Reflection;
using Xunit.v3;

namespace RaftKv;

/// <summary>Keeps tests that take long out of a plain <c>dotnet test</c>, which is to end within ten minutes on two processors.</summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class LongAttribute : BeforeAfterTestAttribute
{
    public override void Before(MethodInfo methodUnderTest, IXunitTest test) =>
        Assert.SkipUnless(Environment.GetEnvironmentVariable("RAFTKV_LONG") == "1", "It takes long: RAFTKV_LONG=1 runs it.");
}
