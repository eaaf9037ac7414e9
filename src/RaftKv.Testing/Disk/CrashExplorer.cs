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
public sealed class CrashExplorer(SimulatedDisk disk, SplittableRandom random, int statesMax = 256)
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
        int[] choiceCounts = disk.CrashOutcomeCounts();
        Moments++;
        bool isExhaustive = CountCombinations(choiceCounts) <= statesMax;
        MomentsComplete += isExhaustive ? 1 : 0;
        foreach (int[] choices in isExhaustive ? AllCombinations(choiceCounts) : SampleCombinations(choiceCounts))
        {
            States++;
            check(disk.CopyAfterCrash(choices));
        }
    }

    private static double CountCombinations(int[] choiceCounts)
    {
        double product = 1;
        foreach (int count in choiceCounts)
            product *= count;
        return product;
    }

    /// <summary>Counts through all combinations like an odometer.</summary>
    private static IEnumerable<int[]> AllCombinations(int[] choiceCounts)
    {
        int[] choices = new int[choiceCounts.Length];
        while (true)
        {
            yield return choices;
            int position = 0;
            while (position < choiceCounts.Length && ++choices[position] == choiceCounts[position])
                choices[position++] = 0;
            if (position == choiceCounts.Length)
                yield break;
        }
    }

    private IEnumerable<int[]> SampleCombinations(int[] choiceCounts)
    {
        int[] allLostChoices = new int[choiceCounts.Length];
        int[] allKeptChoices = [.. choiceCounts.Select(count => count - 1)];
        yield return allLostChoices;
        yield return allKeptChoices;
        int[] itemsWithSeveralOutcomes = [.. Enumerable.Range(0, choiceCounts.Length).Where(item => choiceCounts[item] > 1)];
        int singleItemCount = Math.Min(itemsWithSeveralOutcomes.Length, statesMax / 4);
        for (int i = 0; i < singleItemCount; i++)
        {
            int item = itemsWithSeveralOutcomes[itemsWithSeveralOutcomes.Length == singleItemCount
                ? i
                : random.Next(itemsWithSeveralOutcomes.Length)];
            int[] choicesKeepingOne = (int[])allLostChoices.Clone();
            choicesKeepingOne[item] = allKeptChoices[item];
            yield return choicesKeepingOne;
            int[] oneLostChoices = (int[])allKeptChoices.Clone();
            oneLostChoices[item] = 0;
            yield return oneLostChoices;
        }

        for (int visitedCount = 2 + (2 * singleItemCount); visitedCount < statesMax; visitedCount++)
            yield return [.. choiceCounts.Select(count => random.Next(count))];
    }
}
