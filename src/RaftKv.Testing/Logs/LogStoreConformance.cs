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

    private static readonly long[] Groups = [0, 1, 1L << 32, 1L << 62, long.MaxValue - 1, long.MaxValue];

    // Each case returns false if the harness could not simulate everything that the case needs.
    private static readonly SortedList<string, Func<LogStoreModelTester, LogStoreHarness, bool>> Cases = new(StringComparer.Ordinal)
    {
        ["A_group_has_the_last_hard_state_or_none"] = WithoutPowerCuts(TestHardStates),
        ["Entries_of_all_sizes_are_read_as_they_were_appended"] = WithoutPowerCuts(TestEntrySizes),
        ["Any_range_is_read_and_a_reader_may_stop_early"] = WithoutPowerCuts(TestRangeReads),
        ["Groups_are_kept_apart"] = WithoutPowerCuts(TestGroupIsolation),
        ["Truncated_entries_are_replaced"] = WithoutPowerCuts(TestTruncation),
        ["A_log_goes_on_after_what_was_released_also_beyond_its_end"] = WithoutPowerCuts(TestRelease),
        ["Changes_of_one_flush_take_effect_in_their_order"] = WithoutPowerCuts(TestChangeOrder),
        ["Calls_may_come_from_one_thread_after_another"] = WithoutPowerCuts(TestThreadHandoff),
        ["Disposing_keeps_what_was_flushed_and_drops_the_rest"] = WithoutPowerCuts(model => TestUnflushed(model, model.Reopen)),
        ["What_was_flushed_survives_a_power_cut"] = WithPowerCuts(TestDurability),
        ["What_was_not_flushed_is_gone_after_a_power_cut"] = WithPowerCuts(model => TestUnflushed(model, model.Crash)),
        ["A_power_cut_within_a_flush_leaves_all_of_it_or_nothing"] = (model, _) => TestAtomicity(model),
        ["Random_changes_and_power_cuts_leave_what_was_flushed"] = WithPowerCuts(TestRandomChanges),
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
            if (!Cases.TryGetValue(name, out Func<LogStoreModelTester, LogStoreHarness, bool>? run))
                throw new ArgumentException($"There is no case {name}; use one of the test case names in {nameof(Names)}.", nameof(name));
            try
            {
                using LogStoreModelTester model = new(harness);
                return run(model, harness);
            }
            catch (Exception e) when (e is not LogStoreFaultException)
            {
                throw new LogStoreFaultException($"The store threw {e.GetType().Name} in the case {name}: {e.Message}", e);
            }
        }
    }

    private static Func<LogStoreModelTester, LogStoreHarness, bool> WithoutPowerCuts(Action<LogStoreModelTester> run) => (model, _) =>
    {
        run(model);
        return true;
    };

    private static Func<LogStoreModelTester, LogStoreHarness, bool> WithPowerCuts(Action<LogStoreModelTester> run) =>
        (model, harness) => WithoutPowerCuts(run)(model, harness) && harness.CutsPower;

    private static void TestHardStates(LogStoreModelTester model)
    {
        if (Groups.Any(group => model.Store.ReadHardState(group) is not null))
            throw new LogStoreFaultException("The log store returned a hard state although none was written; it must return null.", null);
        model.Flush();
        foreach (int bytes in (int[])[80, 1, 200_000, 79])
        {
            model.WriteHardState(0, bytes);
            model.FlushAndCompare();
        }
        model.Reopen();
    }

    private static void TestEntrySizes(LogStoreModelTester model)
    {
        foreach (int bytes in (int[])[1, 13, 4096, 70_000, 3_000_000, 13])
            model.Append(0, 1, bytes);
        model.FlushAndCompare();
        // Compare again. The first comparison overwrote the returned arrays, which detects a store that shares its buffers.
        model.FlushAndCompare();
        model.Reopen();
    }

    private static void TestRangeReads(LogStoreModelTester model)
    {
        // These ranges of indexes detect a store that sorts indexes as text or as little-endian bytes.
        model.Append(0, 1100, 20);
        model.Flush();
        foreach ((long first, long last) in ((long, long)[])[(1, 1), (1100, 1100), (8, 12), (250, 260), (2, 1099)])
        {
            model.CompareRange(0, first, last);
            model.CompareRange(0, first, last, readLimit: 1);
            model.Append(0, 1);
            model.Flush();
        }
    }

    private static void TestGroupIsolation(LogStoreModelTester model)
    {
        foreach (long group in Groups)
        {
            model.Append(group, 10);
            model.WriteHardState(group);
        }
        model.FlushAndCompare();
        foreach (long group in Groups)
        {
            model.Truncate(group, 8);
            model.Release(group, 2);
            model.FlushAndCompare();
        }
        model.Reopen();
    }

    private static void TestTruncation(LogStoreModelTester model)
    {
        model.Append(0, 20);
        model.Flush();
        foreach (long first in (long[])[20, 11, 1])
        {
            model.Truncate(0, first);
            model.Append(0, 1);
            model.FlushAndCompare();
            model.Reopen();
            model.Append(0, 3);
            model.FlushAndCompare();
        }
    }

    private static void TestRelease(LogStoreModelTester model)
    {
        model.Append(0, 20);
        model.Flush();
        foreach (long last in (long[])[1, 10, 26, 1000, 1L << 40])
        {
            model.Release(0, last);
            model.FlushAndCompare();
            model.Reopen();
            model.Append(0, 3);
            model.FlushAndCompare();
        }
        model.AppendAt(1, 500);
        model.Release(2, 70);
        model.Append(2, 1);
        model.Flush();
        model.Reopen();
    }

    private static void TestChangeOrder(LogStoreModelTester model)
    {
        model.Append(0, 10);
        model.WriteHardState(0);
        model.Truncate(0, 6);
        model.Append(0, 2);
        model.Release(0, 3);
        model.WriteHardState(0);
        model.Truncate(0, 7);
        model.Append(0, 5);
        model.FlushAndCompare();
        model.Reopen();
    }

    private static void TestThreadHandoff(LogStoreModelTester model)
    {
        foreach (Action step in (Action[])[() => ReplaceLastEntry(model), model.FlushAndCompare, () =>
            ReplaceLastEntry(model), model.FlushAndCompare, model.Reopen])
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
    private static Action[] EachKindOfChange(LogStoreModelTester model) =>
    [
        () => model.Append(0, 4),
        () => model.WriteHardState(0),
        () => model.Truncate(0, model.LastIndex(0)),
        () => model.Release(0, model.FirstIndex(0)),
        () => ReplaceLastEntry(model),
        () => model.Append(0, 3, 1_000_000),
    ];

    private static void TestDurability(LogStoreModelTester model)
    {
        for (int round = 0; round < 2; round++)
        {
            foreach (Action change in EachKindOfChange(model))
            {
                change();
                model.Flush();
                // Flush again, because some stores are durable only on their first flush.
                model.Append(1, round);
                model.Flush();
                model.Crash();
            }
        }
    }

    private static void TestUnflushed(LogStoreModelTester model, Action restart)
    {
        foreach (Action change in EachKindOfChange(model))
        {
            ReplaceLastEntry(model);
            model.Flush();
            change();
            restart();
        }
        ReplaceLastEntry(model);
        model.FlushAndCompare();
    }

    private static bool TestAtomicity(LogStoreModelTester model)
    {
        bool wasStopped = false;
        for (int round = 0; round < 8 && (round == 0 || wasStopped); round++)
        {
            bool hasMoreSteps = true;
            for (int step = 0; hasMoreSteps && step < FlushStepsMax; step++)
            {
                ReplaceLastEntry(model);
                wasStopped |= hasMoreSteps = model.CrashInFlush(step);
            }
        }
        return wasStopped;
    }

    private static void TestRandomChanges(LogStoreModelTester model)
    {
        for (int round = 0; round < 120; round++)
        {
            for (int changes = model.Random.Range(1, 5); changes > 0; changes--)
                ChangeAtRandom(model, Groups[model.Random.Next(3)]);
            int choice = model.Random.Next(12);
            if (choice > 1)
                model.FlushAndCompare();
            if (choice is 0 or 2)
                model.Crash();
            else if (choice is 1 or 3)
                model.Reopen();
        }
    }

    // The changes that a follower makes when a new leader replaces its last entry.
    private static void ReplaceLastEntry(LogStoreModelTester model)
    {
        if (model.LastIndex(0) >= model.FirstIndex(0))
            model.Truncate(0, model.LastIndex(0));
        model.Append(0, 5, 700);
        model.WriteHardState(0);
        model.WriteHardState(1);
    }

    private static void ChangeAtRandom(LogStoreModelTester model, long group)
    {
        (long first, long count) = (model.FirstIndex(group), model.LastIndex(group) + 1 - model.FirstIndex(group));
        switch (model.Random.Next(8))
        {
            case 0 when count > 0:
                model.Truncate(group, first + model.Random.Next(count));
                break;
            case 1:
                model.Release(group, first + model.Random.Next(count + 2));
                break;
            case 2 or 3:
                model.WriteHardState(group, model.Random.Range(1, 300));
                break;
            default:
                model.Append(group, model.Random.Range(1, 6), model.Random.Range(1, 3000));
                break;
        }
    }
}
