using System.Runtime.ExceptionServices;
using RaftKv.Storage.Wal;

namespace RaftKv.Testing.Logs;

/// <summary>
/// Conformance tests for an <see cref="ILogStore"/>, for any test framework. Write one test for each of <see cref="Names"/>, and call
/// <see cref="Run"/> from it.
/// </summary>
public static class LogStoreConformance
{
    private const int StepsMax = 100;

    private static readonly long[] Groups = [0, 1, 1L << 32, 1L << 62, long.MaxValue - 1, long.MaxValue];

    // Each case returns false if the harness could not simulate everything that the case needs.
    private static readonly SortedList<string, Func<ModelComparison, LogStoreHarness, bool>> Cases = new(StringComparer.Ordinal)
    {
        ["A_group_has_the_last_hard_state_or_none"] = Plain(HardStates),
        ["Entries_of_all_sizes_are_read_as_they_were_appended"] = Plain(Sizes),
        ["Any_range_is_read_and_a_reader_may_stop_early"] = Plain(Ranges),
        ["Groups_are_kept_apart"] = Plain(Apart),
        ["Truncated_entries_are_replaced"] = Plain(Truncation),
        ["A_log_goes_on_after_what_was_released_also_beyond_its_end"] = Plain(Releases),
        ["Changes_of_one_flush_take_effect_in_their_order"] = Plain(Order),
        ["Calls_may_come_from_one_thread_after_another"] = Plain(Threads),
        ["Disposing_keeps_what_was_flushed_and_drops_the_rest"] = Plain(trial => Unflushed(trial, trial.Reopen)),
        ["What_was_flushed_survives_a_power_cut"] = WithPowerCuts(Durability),
        ["What_was_not_flushed_is_gone_after_a_power_cut"] = WithPowerCuts(trial => Unflushed(trial, trial.Crash)),
        ["A_power_cut_within_a_flush_leaves_all_of_it_or_nothing"] = (trial, _) => Atomicity(trial),
        ["Random_changes_and_power_cuts_leave_what_was_flushed"] = WithPowerCuts(Mixture),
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
            if (!Cases.TryGetValue(name, out Func<ModelComparison, LogStoreHarness, bool>? run))
                throw new ArgumentException($"There is no case {name}; use one of {nameof(Names)}.", nameof(name));
            try
            {
                using ModelComparison trial = new(harness);
                return run(trial, harness);
            }
            catch (Exception e) when (e is not LogStoreFaultException)
            {
                throw new LogStoreFaultException($"The store threw {e.GetType().Name} in the case {name}: {e.Message}", e);
            }
        }
    }

    private static Func<ModelComparison, LogStoreHarness, bool> Plain(Action<ModelComparison> run) => (trial, _) =>
    {
        run(trial);
        return true;
    };

    private static Func<ModelComparison, LogStoreHarness, bool> WithPowerCuts(Action<ModelComparison> run) =>
        (trial, harness) => Plain(run)(trial, harness) && harness.CutsPower;

    private static void HardStates(ModelComparison trial)
    {
        if (Groups.Any(group => trial.Store.ReadHardState(group) is not null))
            throw new LogStoreFaultException("The log store returned a hard state although none was written; it must return null.", null);
        trial.Flush();
        foreach (int bytes in (int[])[80, 1, 200_000, 79])
        {
            trial.WriteHardState(0, bytes);
            trial.FlushAndCompare();
        }
        trial.Reopen();
    }

    private static void Sizes(ModelComparison trial)
    {
        foreach (int bytes in (int[])[1, 13, 4096, 70_000, 3_000_000, 13])
            trial.Append(0, 1, bytes);
        trial.FlushAndCompare();
        // Compare again. The first comparison overwrote the returned arrays, which detects a store that shares its buffers.
        trial.FlushAndCompare();
        trial.Reopen();
    }

    private static void Ranges(ModelComparison trial)
    {
        // These ranges of indexes detect a store that sorts indexes as text or as little-endian bytes.
        trial.Append(0, 1100, 20);
        trial.Flush();
        foreach ((long first, long last) in ((long, long)[])[(1, 1), (1100, 1100), (8, 12), (250, 260), (2, 1099)])
        {
            trial.CompareRange(0, first, last);
            trial.CompareRange(0, first, last, taken: 1);
            trial.Append(0, 1);
            trial.Flush();
        }
    }

    private static void Apart(ModelComparison trial)
    {
        foreach (long group in Groups)
        {
            trial.Append(group, 10);
            trial.WriteHardState(group);
        }
        trial.FlushAndCompare();
        foreach (long group in Groups)
        {
            trial.Truncate(group, 8);
            trial.Release(group, 2);
            trial.FlushAndCompare();
        }
        trial.Reopen();
    }

    private static void Truncation(ModelComparison trial)
    {
        trial.Append(0, 20);
        trial.Flush();
        foreach (long first in (long[])[20, 11, 1])
        {
            trial.Truncate(0, first);
            trial.Append(0, 1);
            trial.FlushAndCompare();
            trial.Reopen();
            trial.Append(0, 3);
            trial.FlushAndCompare();
        }
    }

    private static void Releases(ModelComparison trial)
    {
        trial.Append(0, 20);
        trial.Flush();
        foreach (long last in (long[])[1, 10, 26, 1000, 1L << 40])
        {
            trial.Release(0, last);
            trial.FlushAndCompare();
            trial.Reopen();
            trial.Append(0, 3);
            trial.FlushAndCompare();
        }
        trial.AppendAt(1, 500);
        trial.Release(2, 70);
        trial.Append(2, 1);
        trial.Flush();
        trial.Reopen();
    }

    private static void Order(ModelComparison trial)
    {
        trial.Append(0, 10);
        trial.WriteHardState(0);
        trial.Truncate(0, 6);
        trial.Append(0, 2);
        trial.Release(0, 3);
        trial.WriteHardState(0);
        trial.Truncate(0, 7);
        trial.Append(0, 5);
        trial.FlushAndCompare();
        trial.Reopen();
    }

    private static void Threads(ModelComparison trial)
    {
        foreach (Action step in (Action[])[() => Change(trial), trial.FlushAndCompare, () => Change(trial), trial.FlushAndCompare, trial.Reopen])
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
    private static Action[] EachKindOfChange(ModelComparison trial) =>
    [
        () => trial.Append(0, 4),
        () => trial.WriteHardState(0),
        () => trial.Truncate(0, trial.Last(0)),
        () => trial.Release(0, trial.First(0)),
        () => Change(trial),
        () => trial.Append(0, 3, 1_000_000),
    ];

    private static void Durability(ModelComparison trial)
    {
        for (int round = 0; round < 2; round++)
        {
            foreach (Action change in EachKindOfChange(trial))
            {
                change();
                trial.Flush();
                // Flush again, because some stores are durable only on their first flush.
                trial.Append(1, round);
                trial.Flush();
                trial.Crash();
            }
        }
    }

    private static void Unflushed(ModelComparison trial, Action end)
    {
        foreach (Action change in EachKindOfChange(trial))
        {
            Change(trial);
            trial.Flush();
            change();
            end();
        }
        Change(trial);
        trial.FlushAndCompare();
    }

    private static bool Atomicity(ModelComparison trial)
    {
        bool wasStopped = false;
        for (int round = 0; round < 8 && (round == 0 || wasStopped); round++)
        {
            bool goesOn = true;
            for (int step = 0; goesOn && step < StepsMax; step++)
            {
                Change(trial);
                wasStopped |= goesOn = trial.CrashInFlush(step);
            }
        }
        return wasStopped;
    }

    private static void Mixture(ModelComparison trial)
    {
        for (int round = 0; round < 120; round++)
        {
            for (int changes = trial.Random.Range(1, 5); changes > 0; changes--)
                ChangeAtRandom(trial, Groups[trial.Random.Next(3)]);
            int way = trial.Random.Next(12);
            if (way > 1)
                trial.FlushAndCompare();
            if (way is 0 or 2)
                trial.Crash();
            else if (way is 1 or 3)
                trial.Reopen();
        }
    }

    // The changes that a follower makes when a new leader replaces its last entry.
    private static void Change(ModelComparison trial)
    {
        if (trial.Last(0) >= trial.First(0))
            trial.Truncate(0, trial.Last(0));
        trial.Append(0, 5, 700);
        trial.WriteHardState(0);
        trial.WriteHardState(1);
    }

    private static void ChangeAtRandom(ModelComparison trial, long group)
    {
        (long first, long count) = (trial.First(group), trial.Last(group) + 1 - trial.First(group));
        switch (trial.Random.Next(8))
        {
            case 0 when count > 0:
                trial.Truncate(group, first + trial.Random.Next(count));
                break;
            case 1:
                trial.Release(group, first + trial.Random.Next(count + 2));
                break;
            case 2 or 3:
                trial.WriteHardState(group, trial.Random.Range(1, 300));
                break;
            default:
                trial.Append(group, trial.Random.Range(1, 6), trial.Random.Range(1, 3000));
                break;
        }
    }
}
