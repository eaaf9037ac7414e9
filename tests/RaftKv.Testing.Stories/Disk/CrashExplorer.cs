using RaftKv.Raft;

namespace RaftKv.Testing.Disk;

/// <summary>
/// Enumerates the states that a crash can leave on a <see cref="SimulatedDisk"/>, at every point of a run. Each unflushed sector and name is
/// independently lost or kept, which covers torn and reordered writes.
/// </summary>
/// <remarks>
/// If a point has at most <paramref name="statesMax"/> combinations, all are visited. Otherwise it visits: nothing kept, everything kept, each single
/// item lost or kept alone, and random combinations up to the limit.
/// </remarks>
/// <param name="disk">The disk the run uses.</param>
/// <param name="random">Chooses the combinations if there are too many.</param>
/// <param name="statesMax">The maximum number of states to visit at one point.</param>
internal sealed class CrashExplorer(SimulatedDisk disk, SplittableRandom random, int statesMax = 256)
{
    /// <summary>The number of crash points that were explored.</summary>
    public long Moments { get; private set; }

    /// <summary>The number of crash points at which all combinations were visited.</summary>
    public long MomentsComplete { get; private set; }

    /// <summary>The number of states that were visited.</summary>
    public long States { get; private set; }

    /// <summary>From now on, explores the crash states before every operation that changes or flushes something.</summary>
    /// <param name="check">
    /// Opens the data on the given disk, and throws if a guarantee is violated. It is called during the run, on the run's thread.
    /// </param>
    /// <remarks>It replaces <see cref="SimulatedDisk.Faults"/>. Call <see cref="Explore"/> once more when the run has ended.</remarks>
    public void Watch(Action<SimulatedDisk> check)
    {
        disk.Faults = operation =>
        {
            if (operation.Kind != DiskOperationKind.Read)
                Explore(check);
            return DiskFault.None;
        };
    }

    /// <summary>Visits the states that a crash at this point can leave.</summary>
    /// <param name="check">Opens the data on the given disk, and throws if a guarantee is violated.</param>
    public void Explore(Action<SimulatedDisk> check)
    {
        ArgumentNullException.ThrowIfNull(check);
        int[] outcomeCounts = disk.CrashOutcomeCounts();
        Moments++;
        bool isExhaustive = CountCombinations(outcomeCounts) <= statesMax;
        MomentsComplete += isExhaustive ? 1 : 0;
        foreach (int[] outcomes in isExhaustive ? AllCombinations(outcomeCounts) : SampleCombinations(outcomeCounts))
        {
            States++;
            check(disk.CopyAfterCrash(outcomes));
        }
    }

    private static double CountCombinations(int[] outcomeCounts)
    {
        double product = 1;
        foreach (int count in outcomeCounts)
            product *= count;
        return product;
    }

    /// <summary>Counts through all combinations like an odometer.</summary>
    private static IEnumerable<int[]> AllCombinations(int[] outcomeCounts)
    {
        int[] outcomes = new int[outcomeCounts.Length];
        while (true)
        {
            yield return outcomes;
            int position = 0;
            while (position < outcomeCounts.Length && ++outcomes[position] == outcomeCounts[position])
                outcomes[position++] = 0;
            if (position == outcomeCounts.Length)
                yield break;
        }
    }

    private IEnumerable<int[]> SampleCombinations(int[] outcomeCounts)
    {
        int[] allLostOutcomes = new int[outcomeCounts.Length];
        int[] allKeptOutcomes = [.. outcomeCounts.Select(count => count - 1)];
        yield return allLostOutcomes;
        yield return allKeptOutcomes;
        int[] itemsWithSeveralOutcomes = [.. Enumerable.Range(0, outcomeCounts.Length).Where(item => outcomeCounts[item] > 1)];
        int itemsToVaryAloneCount = Math.Min(itemsWithSeveralOutcomes.Length, statesMax / 4);
        for (int i = 0; i < itemsToVaryAloneCount; i++)
        {
            int item = itemsWithSeveralOutcomes[itemsWithSeveralOutcomes.Length == itemsToVaryAloneCount
                ? i
                : random.Next(itemsWithSeveralOutcomes.Length)];
            int[] oneKeptOutcomes = (int[])allLostOutcomes.Clone();
            oneKeptOutcomes[item] = allKeptOutcomes[item];
            yield return oneKeptOutcomes;
            int[] oneLostOutcomes = (int[])allKeptOutcomes.Clone();
            oneLostOutcomes[item] = 0;
            yield return oneLostOutcomes;
        }

        for (int visitedCount = 2 + (2 * itemsToVaryAloneCount); visitedCount < statesMax; visitedCount++)
            yield return [.. outcomeCounts.Select(count => random.Next(count))];
    }
}
