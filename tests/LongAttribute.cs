using System.Reflection;
using Xunit.v3;

namespace RaftKv;

/// <summary>Keeps a test that takes about a second or more out of a plain <c>dotnet test</c>. RAFTKV_LONG=1 and .ci/run include it.</summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
internal sealed class LongAttribute : BeforeAfterTestAttribute, ITraitAttribute
{
    public static bool IsEnabled => Environment.GetEnvironmentVariable("RAFTKV_LONG") == "1";

    /// <summary>Marks one row of a theory. For an <c>InlineData</c> row, set <c>Traits = ["Category", "Long"]</c>.</summary>
    public static TheoryDataRow<T> Row<T>(T value, bool isLong = true) => isLong ? new(value) { Traits = { ["Category"] = ["Long"] } } : new(value);

    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits() => [new("Category", "Long")];

    // A test program that is started directly does not get the filter of Directory.Build.targets.
    public override void Before(MethodInfo methodUnderTest, IXunitTest test) => Assert.SkipUnless(IsEnabled, "It takes long: RAFTKV_LONG=1 runs it.");
}
