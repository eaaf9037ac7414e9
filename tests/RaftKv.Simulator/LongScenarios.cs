using RaftKv.Raft;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.Stores;

namespace RaftKv.Simulator;

/// <summary>
/// Draws scenarios of about a minute with few client actions. Their incidents outlast leases and schedules, and the cluster recovers in between, so
/// that deadlines can be checked from both sides.
/// </summary>
internal sealed class LongScenarios
{
    private const long Second = 1_000_000;
    private const long OrdinaryMicros = 4 * Second;

    // A corrected clock is never exact. The checks of ExpiringKeyClient rely on that to see that it was set.
    private const long CorrectedMicros = -1000;

    private readonly SplittableRandom _random;
    private readonly List<ScenarioStep> _steps = [];
    private readonly int _memberCount;
    private readonly int? _wrongClockMember;
    private readonly bool _hasLargeClockError;
    private long _now;

    private LongScenarios(SplittableRandom random, bool hasLargeClockError)
    {
        (_random, _hasLargeClockError) = (random, hasLargeClockError);
        _memberCount = hasLargeClockError ? 3 : random.NextDouble() switch { < 0.25 => 1, < 0.95 => 3, _ => 5 };
        _wrongClockMember = hasLargeClockError || random.Chance(0.5) ? RandomMember() : null;
    }

    private IEnumerable<int> Members => Enumerable.Range(1, _memberCount);

    /// <summary>Returns a seed's scenario. With <paramref name="hasLargeClockError"/>, one clock of three is wrong by at least a day.</summary>
    public static Scenario Draw(ulong seed, bool hasLargeClockError = false) =>
        new LongScenarios(new SplittableRandom(seed).Fork("long"), hasLargeClockError).Build(seed);

    private Scenario Build(ulong seed)
    {
        if (_wrongClockMember is null && _random.Chance(0.3))
            ReplaceMachines();
        for (int remaining = 2 + _random.Next(3); remaining > 0; remaining--)
        {
            Wait(2, 3);
            SetWrongClock();
            Wait(1, _random.Chance(0.25) ? 18 : 5);
            AddIncidentWithTargetOutage();
        }
        Wait(2, 5);
        if (_wrongClockMember is { } member)
            Add($"wallclock {member} {CorrectedMicros}");
        Wait(1, 2);
        Scenario ordinary = DrawOrdinary(seed);
        IEnumerable<ScenarioStep> stretched = ordinary.Steps.Select(step => step with { AtMicros = step.AtMicros * _now / OrdinaryMicros });
        return ordinary.With(_now, [.. stretched.Concat(_steps).OrderBy(static step => step.AtMicros)]);
    }

    // An ordinary scenario with few kinds of fault, and only some of the key-value workloads.
    private Scenario DrawOrdinary(ulong seed)
    {
        double faultShare = _random.Chance(0.35) ? 0.15 : 0;
        int build = _random.Chance(0.9) ? SimulatedBuildCatalog.LastBuild : SimulatedBuildCatalog.LastBuild - 1;
        KeyValueWorkload workload = new();
        Scenario generated = workload.ExtendScenario(ScenarioGenerator.Generate(seed, workload, new SwarmOptions
        {
            Members = _memberCount,
            RunMicros = OrdinaryMicros,
            ActionsPerSecond = _random.Chance(0.5) ? 0.1 : 5,
            Build = build,
            AttestationTicks = _random.Chance(0.7) ? 0 : 20 + _random.Next(40),
            FaultsPerSecond = ScenarioGenerator.FaultNames.Where(
                fault => fault == "rollout" ? build < SimulatedBuildCatalog.LastBuild : _random.Chance(faultShare))
                .ToDictionary(static fault => fault, static _ => 0.4),
        }));
        // The first letter of a client's name is its workload: backups, expiring keys or outcomes.
        string[] omitted = [.. ((string[])["do b", "do e", "do o"]).Where(_ => _random.Chance(0.5))];
        return generated.With([.. generated.Steps.Where(step => !omitted.Any(prefix => step.Words.StartsWith(prefix, StringComparison.Ordinal)))]);
    }

    // All initial machines have the same wrong time of day, and their replacements have the correct one.
    private void ReplaceMachines()
    {
        (_now, long error) = (100, (70 + _random.Next(30)) * Second * (_random.Chance(0.7) ? -1 : 1));
        foreach (int member in Members)
            Add($"wallclock {member} {error}");
        Wait(4, 8);
        Add("restart leader 0");
        Wait(1, 3);
        foreach (int member in Members.OrderBy(_ => _random.Next(100)).Take((_memberCount / 2) + 1))
        {
            Add($"replace {member}");
            Wait(0, 3);
        }
    }

    // A single member trusts its clock, so its errors are small enough for a job to catch up with.
    private void SetWrongClock()
    {
        if (_wrongClockMember is not { } member || _random.Chance(0.4))
            return;
        long[] errors = _hasLargeClockError ? [86_400, 40_000_000] : [3, 100, 100, 86_400, 40_000_000];
        long seconds = _memberCount == 1 ? 70 + _random.Next(30) : errors[_random.Next(errors.Length)];
        Add($"wallclock {member} {seconds * Second * (_random.Chance(0.5) ? 1 : -1)}");
    }

    // These steps do nothing in a scenario without backups.
    private void AddIncidentWithTargetOutage()
    {
        long from = Math.Max(Second, _now - _random.Next(10 * Second));
        AddIncident();
        if (_random.Chance(0.6))
            return;
        _steps.Add(new(from, $"do t{_steps.Count} {RandomMember()} backup target refuses {(_now - from) / 1000}"));
        Wait(2, 3);
        Add($"do t{_steps.Count} {RandomMember()} backup check 4");
    }

    private void AddIncident()
    {
        int victim = RandomMember();
        switch (_random.Next(_memberCount == 1 ? 4 : 14))
        {
            case 0 or 4:
                AddTemporaryFault($"pause {victim}", $"resume {victim}");
                break;
            case 1:
                RestartOneByOne();
                break;
            case 2 or 5:
                RestartAll();
                break;
            case 3 or 6:
                Crash([.. Members]);
                break;
            case 7 or 11:
                Crash([.. Members.Where(member => member != victim)]);
                break;
            case 8:
                AddTemporaryFault($"{(_random.Chance(0.5) ? "crash" : "kill")} {(_random.Chance(0.5) ? "leader" : victim)}", "revive");
                break;
            case 9:
                AddTemporaryFault($"isolate {victim}", "mend");
                break;
            case 10:
                Add("transfer leader");
                AddTemporaryFault("weather 150 100 50 0 500", "weather 0 0 0 0 500");
                break;
            default:
                Add("transfer leader");
                break;
        }
    }

    private void AddTemporaryFault(string fault, string recovery)
    {
        Add(fault);
        _now += RandomDowntime();
        Add(recovery);
    }

    private void RestartOneByOne()
    {
        foreach (int member in Members)
        {
            Add($"restart {member} {_random.Next(Second)}");
            Wait(2, 4);
        }
    }

    private void RestartAll()
    {
        long downtime = RandomDowntime();
        foreach (int member in Members)
            Add($"restart {member} {downtime + _random.Next(2 * Second)}");
        _now += downtime + (2 * Second);
    }

    // Without a member that returns late, the others may include the wrong clock, and then cannot agree on the downtime yet.
    private void Crash(int[] victims)
    {
        foreach (int member in victims)
            Add($"crash {member}");
        _now += RandomDowntime();
        SetWrongClock();
        int lateMember = _memberCount > 1 && _random.Chance(0.5) ? RandomMember() : 0;
        foreach (int member in victims.Where(member => member != lateMember))
            Add($"start {member}");
        if (lateMember != 0)
            Wait(4, 7);
        Add("revive");
    }

    private long RandomDowntime() => _random.Chance(0.3) ? _random.Next(3 * Second) : (8 * Second) + _random.Next(8 * Second);

    private int RandomMember() => 1 + _random.Next(_memberCount);

    private void Wait(int secondsMin, int secondsMax) => _now += (secondsMin * Second) + _random.Next((secondsMax - secondsMin) * Second);

    private void Add(string words) => _steps.Add(new ScenarioStep(_now, words));
}
