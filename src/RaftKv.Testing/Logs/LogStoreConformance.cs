using System.Runtime.ExceptionServices;
using RaftKv.Storage.Wal;

namespace RaftKv.Testing.Logs;

/// <summary>
/// Conformance tests for an <see cref="ILogStore"/>, for any test framework. Write one test for each of <see cref="Names"/>, and call
/// <see cref="Run"/> from it.
/// </summary>
public static class LogStoreConformance
{
    private const int FlushStepsMax = 100;

    private static readonly long[] GroupIds = [0, 1, 1L << 32, 1L << 62, long.MaxValue - 1, long.MaxValue];

    // Each case returns false if the harness could not simulate everything that the case needs.
    private static readonly SortedList<string, Func<LogStoreModelTester, LogStoreHarness, bool>> Cases = new(StringComparer.Ordinal)
    {
        ["A_group_has_the_last_hard_state_or_none"] = CaseWithoutPowerCuts(TestHardStates),
        ["Entries_of_all_sizes_are_read_as_they_were_appended"] = CaseWithoutPowerCuts(TestEntrySizes),
        ["Any_range_is_read_and_a_reader_may_stop_early"] = CaseWithoutPowerCuts(TestRangeReads),
        ["Groups_are_kept_apart"] = CaseWithoutPowerCuts(TestGroupIsolation),
        ["Truncated_entries_are_replaced"] = CaseWithoutPowerCuts(TestTruncation),
        ["A_log_goes_on_after_what_was_released_also_beyond_its_end"] = CaseWithoutPowerCuts(TestRelease),
        ["Changes_of_one_flush_take_effect_in_their_order"] = CaseWithoutPowerCuts(TestChangeOrder),
        ["Calls_may_come_from_one_thread_after_another"] = CaseWithoutPowerCuts(TestThreadHandoff),
        ["Disposing_keeps_what_was_flushed_and_drops_the_rest"] = CaseWithoutPowerCuts(
            tester => TestUnflushedChanges(tester, tester.ReopenAndCompare)),
        ["What_was_flushed_survives_a_power_cut"] = CaseRequiringPowerCuts(TestDurability),
        ["What_was_not_flushed_is_gone_after_a_power_cut"] = CaseRequiringPowerCuts(tester => TestUnflushedChanges(tester, tester.CrashAndCompare)),
        ["A_power_cut_within_a_flush_leaves_all_of_it_or_nothing"] = (tester, _) => TestAtomicity(tester),
        ["Random_changes_and_power_cuts_leave_what_was_flushed"] = CaseRequiringPowerCuts(TestRandomChanges),
    };

    /// <summary>The names of the test cases.</summary>
    public static IReadOnlyList<string> Names { get; } = [.. Cases.Keys];

    /// <summary>Runs one case.</summary>
    /// <param name="name">One of <see cref="Names"/>.</param>
    /// <param name="harness">A new harness. This method disposes it.</param>
    /// <returns>
    /// False if the case found no fault, but the harness cannot simulate the power failure that the case needs
    /// (<see cref="LogStoreHarness.CutsPower"/>, <see cref="LogStoreHarness.Flush"/>). Report the test as skipped in that case.
    /// </returns>
    /// <exception cref="LogStoreFaultException">The store failed the case, or threw an exception.</exception>
    public static bool Run(string name, LogStoreHarness harness)
    {
        ArgumentNullException.ThrowIfNull(harness);
        using (harness)
        {
            if (!Cases.TryGetValue(name, out Func<LogStoreModelTester, LogStoreHarness, bool>? testCase))
                throw new ArgumentException($"There is no case {name}; use one of the test case names in {nameof(Names)}.", nameof(name));
            try
            {
                using LogStoreModelTester tester = new(harness);
                return testCase(tester, harness);
            }
            catch (Exception e) when (e is not LogStoreFaultException)
            {
                throw new LogStoreFaultException($"The store threw {e.GetType().Name} in the case {name}: {e.Message}", e);
            }
        }
    }

    private static Func<LogStoreModelTester, LogStoreHarness, bool> CaseWithoutPowerCuts(Action<LogStoreModelTester> testCase) => (tester, _) =>
    {
        testCase(tester);
        return true;
    };

    private static Func<LogStoreModelTester, LogStoreHarness, bool> CaseRequiringPowerCuts(Action<LogStoreModelTester> testCase) =>
        (tester, harness) => CaseWithoutPowerCuts(testCase)(tester, harness) && harness.CutsPower;

    private static void TestHardStates(LogStoreModelTester tester)
    {
        if (GroupIds.Any(groupId => tester.Store.ReadHardState(groupId) is not null))
            throw new LogStoreFaultException("The log store returned a hard state although none was written; it must return null.", null);
        tester.Flush();
        foreach (int sizeBytes in (int[])[80, 1, 200_000, 79])
        {
            tester.WriteHardState(0, sizeBytes);
            tester.FlushAndCompare();
        }
        tester.ReopenAndCompare();
    }

    private static void TestEntrySizes(LogStoreModelTester tester)
    {
        foreach (int sizeBytes in (int[])[1, 13, 4096, 70_000, 3_000_000, 13])
            tester.AppendRandomEntries(0, 1, sizeBytes);
        tester.FlushAndCompare();
        // Compare again. The first comparison overwrote the returned arrays, which detects a store that shares its buffers.
        tester.FlushAndCompare();
        tester.ReopenAndCompare();
    }

    private static void TestRangeReads(LogStoreModelTester tester)
    {
        // These ranges of indexes detect a store that sorts indexes as text or as little-endian bytes.
        tester.AppendRandomEntries(0, 1100, 20);
        tester.Flush();
        foreach ((long firstIndex, long lastIndex) in ((long, long)[])[(1, 1), (1100, 1100), (8, 12), (250, 260), (2, 1099)])
        {
            tester.CompareRange(0, firstIndex, lastIndex);
            tester.CompareRange(0, firstIndex, lastIndex, readLimit: 1);
            tester.AppendRandomEntries(0, 1);
            tester.Flush();
        }
    }

    private static void TestGroupIsolation(LogStoreModelTester tester)
    {
        foreach (long groupId in GroupIds)
        {
            tester.AppendRandomEntries(groupId, 10);
            tester.WriteHardState(groupId);
        }
        tester.FlushAndCompare();
        foreach (long groupId in GroupIds)
        {
            tester.Truncate(groupId, 8);
            tester.Release(groupId, 2);
            tester.FlushAndCompare();
        }
        tester.ReopenAndCompare();
    }

    private static void TestTruncation(LogStoreModelTester tester)
    {
        tester.AppendRandomEntries(0, 20);
        tester.Flush();
        foreach (long firstIndex in (long[])[20, 11, 1])
        {
            tester.Truncate(0, firstIndex);
            tester.AppendRandomEntries(0, 1);
            tester.FlushAndCompare();
            tester.ReopenAndCompare();
            tester.AppendRandomEntries(0, 3);
            tester.FlushAndCompare();
        }
    }

    private static void TestRelease(LogStoreModelTester tester)
    {
        tester.AppendRandomEntries(0, 20);
        tester.Flush();
        foreach (long lastIndex in (long[])[1, 10, 26, 1000, 1L << 40])
        {
            tester.Release(0, lastIndex);
            tester.FlushAndCompare();
            tester.ReopenAndCompare();
            tester.AppendRandomEntries(0, 3);
            tester.FlushAndCompare();
        }
        tester.AppendRandomEntryAt(1, 500);
        tester.Release(2, 70);
        tester.AppendRandomEntries(2, 1);
        tester.Flush();
        tester.ReopenAndCompare();
    }

    private static void TestChangeOrder(LogStoreModelTester tester)
    {
        tester.AppendRandomEntries(0, 10);
        tester.WriteHardState(0);
        tester.Truncate(0, 6);
        tester.AppendRandomEntries(0, 2);
        tester.Release(0, 3);
        tester.WriteHardState(0);
        tester.Truncate(0, 7);
        tester.AppendRandomEntries(0, 5);
        tester.FlushAndCompare();
        tester.ReopenAndCompare();
    }

    private static void TestThreadHandoff(LogStoreModelTester tester)
    {
        foreach (Action step in (Action[])
            [() => ReplaceLastEntry(tester), tester.FlushAndCompare, () => ReplaceLastEntry(tester), tester.FlushAndCompare, tester.ReopenAndCompare])
        {
            ExceptionDispatchInfo? failure = null;
            Thread thread = new(() =>
            {
                try
                {
                    step();
                }
                catch (Exception e)
                {
                    failure = ExceptionDispatchInfo.Capture(e);
                }
            });
            thread.Start();
            thread.Join();
            failure?.Throw();
        }
    }

    // Each kind is tested alone. For example, a vote is written without entries, and must be just as durable.
    private static Action[] EachKindOfChange(LogStoreModelTester tester) =>
    [
        () => tester.AppendRandomEntries(0, 4),
        () => tester.WriteHardState(0),
        () => tester.Truncate(0, tester.LastIndex(0)),
        () => tester.Release(0, tester.FirstIndex(0)),
        () => ReplaceLastEntry(tester),
        () => tester.AppendRandomEntries(0, 3, 1_000_000),
    ];

    private static void TestDurability(LogStoreModelTester tester)
    {
        for (int round = 0; round < 2; round++)
        {
            foreach (Action change in EachKindOfChange(tester))
            {
                change();
                tester.Flush();
                // Flush again, because some stores are durable only on their first flush.
                tester.AppendRandomEntries(1, round);
                tester.Flush();
                tester.CrashAndCompare();
            }
        }
    }

    private static void TestUnflushedChanges(LogStoreModelTester tester, Action restart)
    {
        foreach (Action change in EachKindOfChange(tester))
        {
            ReplaceLastEntry(tester);
            tester.Flush();
            change();
            restart();
        }
        ReplaceLastEntry(tester);
        tester.FlushAndCompare();
    }

    private static bool TestAtomicity(LogStoreModelTester tester)
    {
        bool wasFlushInterrupted = false;
        for (int round = 0; round < 8 && (round == 0 || wasFlushInterrupted); round++)
        {
            bool hasMoreSteps = true;
            for (int step = 0; hasMoreSteps && step < FlushStepsMax; step++)
            {
                ReplaceLastEntry(tester);
                wasFlushInterrupted |= hasMoreSteps = tester.CrashInFlush(step);
            }
        }
        return wasFlushInterrupted;
    }

    private static void TestRandomChanges(LogStoreModelTester tester)
    {
        for (int round = 0; round < 120; round++)
        {
            for (int changesLeft = tester.Random.Range(1, 5); changesLeft > 0; changesLeft--)
                ApplyRandomChange(tester, GroupIds[tester.Random.Next(3)]);
            int choice = tester.Random.Next(12);
            if (choice > 1)
                tester.FlushAndCompare();
            if (choice is 0 or 2)
                tester.CrashAndCompare();
            else if (choice is 1 or 3)
                tester.ReopenAndCompare();
        }
    }

    // The changes that a follower makes when a new leader replaces its last entry.
    private static void ReplaceLastEntry(LogStoreModelTester tester)
    {
        if (tester.LastIndex(0) >= tester.FirstIndex(0))
            tester.Truncate(0, tester.LastIndex(0));
        tester.AppendRandomEntries(0, 5, 700);
        tester.WriteHardState(0);
        tester.WriteHardState(1);
    }

    private static void ApplyRandomChange(LogStoreModelTester tester, long groupId)
    {
        (long firstIndex, long count) = (tester.FirstIndex(groupId), tester.LastIndex(groupId) + 1 - tester.FirstIndex(groupId));
        switch (tester.Random.Next(8))
        {
            case 0 when count > 0:
                tester.Truncate(groupId, firstIndex + tester.Random.Next(count));
                break;
            case 1:
                tester.Release(groupId, firstIndex + tester.Random.Next(count + 2));
                break;
            case 2 or 3:
                tester.WriteHardState(groupId, tester.Random.Range(1, 300));
                break;
            default:
                tester.AppendRandomEntries(groupId, tester.Random.Range(1, 6), tester.Random.Range(1, 3000));
                break;
        }
    }
}
