using RaftKv.Raft.Tests.Schedules;
using RaftKv.Raft.Tests.Searches;
using RaftKv.Raft.Tests.Traces;

namespace RaftKv.Mutants.Tests;

/// <summary>Each exhaustive search finds the known bugs that its file lists.</summary>
public sealed class SearchMutantTests
{
    public static TheoryData<string, string> Pairs =>
    [
        .. SearchPlan.Names.SelectMany(search => SearchPlan.Read(search).Mutants.Intersect(MutantTests.Chosen).Select(mutant => (search, mutant))),
    ];

    /// <summary>Whether a mutant is left to the searches, so that no seed has to find it.</summary>
    internal static bool Owns(string mutant) =>
        mutant.StartsWith("Search", StringComparison.Ordinal) && SearchPlan.Names.Any(search => SearchPlan.Read(search).Mutants.Contains(mutant));

    [Theory(SkipTestWithoutData = true)]
    [MemberData(nameof(Pairs))]
    public void A_search_finds_its_mutant_and_writes_a_trace_that_reproduces_it(string search, string mutant)
    {
        SearchPlan plan = SearchPlan.Read(search);

        SearchViolationException found =
            ActiveMutant.With(mutant, () => Assert.Throws<SearchViolationException>(() => new Search(plan).RunTo(plan.Depth)));

        string trace = File.ReadAllText(ActiveMutant.With(mutant, found.WriteTrace));
        Assert.Equal(found.Claim, Assert.Throws<ClaimViolatedException>(() => ActiveMutant.With(mutant, () => TraceRunner.Replay(trace))).Claim);
    }
}
