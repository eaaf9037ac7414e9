using System.Globalization;

namespace RaftKv.Raft.Tests.Searches;

/// <summary>Runs every search in this folder. RAFTKV_DEEPER adds steps to each depth.</summary>
public sealed class SearchTests
{
    public static TheoryData<string> Names => [.. SearchPlan.Names];

    [Long]
    [Theory]
    [MemberData(nameof(Names))]
    public void Every_state_within_the_documented_bounds_keeps_the_invariants(string name)
    {
        int deeper = int.Parse(Environment.GetEnvironmentVariable("RAFTKV_DEEPER") ?? "0", CultureInfo.InvariantCulture);
        SearchPlan plan = SearchPlan.Read(name);
        Search search = new(plan);
        try
        {
            search.RunTo(plan.Depth + deeper);
        }
        catch (SearchViolationException violation)
        {
            Assert.Fail($"{violation.Message}\nAS A TRACE: {violation.WriteTrace()}");
        }

        string steps = search.IsExhausted ? "any" : $"{plan.Depth + deeper}";
        string row = string.Create(CultureInfo.InvariantCulture, $"| {name} | {steps} | {search.StateCount:N0} |");
        TestContext.Current.TestOutputHelper?.WriteLine($"{row} {search.TransitionCount} transitions of members");
        string page = File.ReadAllText(Path.Combine(SearchPlan.Folder(), "../../../docs/internals/divergence.md"));
        Assert.True(deeper != 0 || page.Contains(row, StringComparison.Ordinal), $"No violation, but update docs/internals/divergence.md: {row}");
    }
}
