namespace RaftKv.Mutants;

/// <summary>Looks for a seed that fails with a mutant and passes without it. The recorded seed is only a hint, which is tried first.</summary>
/// <param name="mutant">The mutant.</param>
/// <param name="draw">Returns a seed's simulation, or null if it lacks the mutant's workload. A simulation returns its failure, if any.</param>
/// <param name="report">Takes each finding that needs attention even if the mutant is caught.</param>
public sealed class SeedSearch(Mutant mutant, Func<ulong, Func<string?>?> draw, Action<string> report)
{
    // Ends the search for a mutant whose workload no seed draws. The rarest workloads are drawn by about one seed in 50.
    private const int DrawsPerSeedMax = 200;

    /// <summary>Returns the hint if it catches the mutant, or else the lowest seed that does. Returns null if the mutant survives.</summary>
    /// <param name="seedsMax">How many seeds are run after the hint. Seeds without the mutant's workload do not count.</param>
    public (ulong Seed, string Failure)? Find(int seedsMax)
    {
        if (FindAmong([mutant.Seed], 1) is { } hinted)
            return hinted;
        IEnumerable<ulong> seeds = Enumerable.Range(1, checked(seedsMax * DrawsPerSeedMax)).Select(seed => (ulong)seed);
        (ulong Seed, string Failure)? found = FindAmong(seeds.Where(seed => seed != mutant.Seed), seedsMax);
        if (found is not null)
            report($"{mutant.Name}: the hint {mutant.Seed} is stale. Seed {found.Value.Seed} catches the mutant.");
        return found;
    }

    private (ulong Seed, string Failure)? FindAmong(IEnumerable<ulong> seeds, int seedsMax)
    {
        IEnumerable<Trial> trials = seeds.Select(seed => draw(seed) is { } run ? new Trial(seed, run) : null).OfType<Trial>().Take(seedsMax);
        foreach (Trial[] chunk in trials.Chunk(2 * Environment.ProcessorCount))
        {
            string?[] failures = [.. chunk.AsParallel().AsOrdered().Select(trial => ActiveMutant.With(mutant.Name, trial.Run))];
            foreach ((Trial trial, string? failure) in chunk.Zip(failures))
            {
                if (failure is null)
                    continue;
                if (trial.Run() is not { } unmutated)
                    return (trial.Seed, failure);
                // This proves nothing about the mutant, but it may be a bug in the product.
                report($"{mutant.Name}: seed {trial.Seed} fails without the mutant: {unmutated.ReplaceLineEndings(" ")}");
            }
        }
        return null;
    }

    private sealed record Trial(ulong Seed, Func<string?> Run);
}
