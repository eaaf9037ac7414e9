using System.Collections.Concurrent;
using RaftKv.Mutants;

namespace RaftKv.Tidy;

/// <summary>A mutant's recorded seed is a hint (tests/RaftKv.Mutants/README.md).</summary>
public sealed class SeedSearchTests
{
    private const string Name = "Planted";
    private const ulong Hint = 500;

    private readonly List<string> _reports = [];
    private readonly ConcurrentBag<ulong> _seedsRun = [];

    [Fact]
    public void A_hint_that_catches_its_mutant_is_the_only_seed_that_runs()
    {
        Assert.Equal(Hint, Find(catching: [1, Hint]));
        Assert.Equal([Hint], _seedsRun.Distinct());
        Assert.Empty(_reports);
    }

    [Fact]
    public void A_stale_hint_is_reported_with_the_lowest_seed_that_catches_the_mutant()
    {
        Assert.Equal(9UL, Find(catching: [9, 10]));
        Assert.Equal(["Planted: the hint 500 is stale. Seed 9 catches the mutant."], _reports);
    }

    [Theory]
    [InlineData(3UL)]
    [InlineData(Hint)]
    public void A_seed_that_fails_without_the_mutant_is_reported_and_does_not_catch_it(ulong broken)
    {
        Assert.Equal(7UL, Find(catching: [broken, 7], broken));
        Assert.Contains($"Planted: seed {broken} fails without the mutant: a real bug", _reports);
    }

    [Theory]
    [InlineData(1UL, 10UL, true)]
    [InlineData(1UL, 11UL, false)]
    [InlineData(7UL, 70UL, true)]
    [InlineData(7UL, 77UL, false)]
    [InlineData(ulong.MaxValue, 1UL, false)]
    public void The_limit_counts_only_the_seeds_that_draw_the_workload(ulong drawnEvery, ulong catching, bool isCaught) =>
        Assert.Equal(isCaught, Find([catching], drawnEvery: drawnEvery) is not null);

    private ulong? Find(ulong[] catching, ulong broken = 0, ulong drawnEvery = 1)
    {
        SeedSearch search = new(new Mutant("RaftKv", Name, Hint, []), seed => seed % drawnEvery == 0 ? () => Run(seed) : null, _reports.Add);
        return search.Find(seedsMax: 10)?.Seed;

        string? Run(ulong seed)
        {
            _seedsRun.Add(seed);
            return seed == broken ? "a real bug" : ActiveMutant.Is(Name) && catching.Contains(seed) ? "caught" : null;
        }
    }
}
