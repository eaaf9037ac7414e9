using RaftKv.Raft;

namespace RaftKv.Testing.Scenarios;

/// <summary>
/// Draws scenarios for <see cref="ProgressUnderFaultsChecker"/>. Disks and links become slow and stay slow, and one member suffers a fault that lasts
/// or recurs.
/// </summary>
internal sealed class ProgressScenarioGenerator
{
    // Faults begin after the first election.
    private const long FaultStartMicros = 3_000_000;


    // With a witness, they begin this much later, because it has to join first.
    private const long WitnessJoinMicros = 3_000_000;
    private const long BulkWriteIntervalMicros = 200_000;
    private const int BulkWriteBytes = 8192;

    private static readonly long[] FlushDelayMicrosChoices = [300_000, 1_300_000, 1_300_000, 2_000_000, 5_000_000];
    private static readonly (string Fault, string End)[] RecurringFaults =
        [("crash", "start"), ("kill", "start"), ("stop", "start"), ("pause", "resume"), ("hang", "unhang")];

    private readonly SplittableRandom _random;
    private readonly List<ScenarioStep> _steps = [];
    private readonly bool _hasWitness;
    private readonly int _memberCount;
    private readonly long _flushDelayMicros;
    private readonly long _runDurationMicros;

    private ProgressScenarioGenerator(SplittableRandom random, bool hasWitness)
    {
        _random = random;
        _hasWitness = hasWitness;
        _memberCount = (random.Chance(0.8) ? 3 : 5) - (hasWitness ? 1 : 0);
        _flushDelayMicros = random.Chance(0.55) ? FlushDelayMicrosChoices[random.Next(FlushDelayMicrosChoices.Length)] : 0;
        _runDurationMicros = FaultStartMicros + 12_000_000 + (2 * _flushDelayMicros);
    }

    /// <summary>Returns the scenario for one seed in six. For the other seeds it returns null, and they run short faults of every kind.</summary>
    public static Scenario? TryGenerate(ulong seed, Workload workload)
    {
        SplittableRandom random = new SplittableRandom(seed).Fork("progress");
        bool hasWitness = new SplittableRandom(seed).Fork("witness").Chance(0.25);
        return random.Next(6) == 0 ? Generate(seed, workload, random, hasWitness) : null;
    }

    /// <summary>Returns a scenario with lasting conditions for any seed. Without a build, it draws one.</summary>
    public static Scenario Generate(ulong seed, Workload workload, SplittableRandom random, bool hasWitness, int? build = null) =>
        new ProgressScenarioGenerator(random, hasWitness).Build(seed, workload, build);

    /// <summary>The maximum number of bytes that the bulk clients write in the given time.</summary>
    public static long MaxBulkBytesWrittenIn(long micros) => BulkWriteBytes * (1 + (micros / BulkWriteIntervalMicros));

    private Scenario Build(ulong seed, Workload workload, int? build)
    {
        Scenario faultFreeScenario = workload.ExtendScenario(ScenarioGenerator.Generate(seed, workload, new SwarmOptions
        {
            Members = _memberCount,
            RunMicros = _runDurationMicros,
            ActionsPerSecond = 1 + (3 * _random.NextDouble()),
            Build = build ?? SimulatedBuildCatalog.FirstBuild + _random.Next(SimulatedBuildCatalog.LastBuild),
            AttestationTicks = _random.Chance(0.7) ? 0 : 20 + _random.Next(40),
            FaultsPerSecond = new Dictionary<string, double>(),
        }));
        if (_hasWitness)
        {
            AddWitnessAndFault();
        }
        else
        {
            AddSlowDisksAndLinks();
            AddFault(1 + _random.Next(_memberCount));
        }
        // Leave out the workload's own faults, because they could hit a second member and take the quorum.
        IEnumerable<ScenarioStep> steps = faultFreeScenario.Steps.Where(step => step.IsAction).Concat(_steps);
        Scenario scenario = faultFreeScenario.With([.. steps.Where(step => step.AtMicros < _runDurationMicros).OrderBy(step => step.AtMicros)]);
        // With TightMemoryBudget, requests time out after a second, which is too short for slow disks.
        scenario.StoreFeatures &= ~StoreFeatures.TightMemoryBudget;
        scenario.RequiresProgress = true;
        SplittableRandom groupsRandom = new SplittableRandom(seed).Fork("groups");
        // The extra groups have only the initial members, which tolerate one failure fewer without the witness.
        scenario.ExtraGroupCount = groupsRandom.Chance(0.3) && !_hasWitness ? 4 + groupsRandom.Next(8) : 0;
        return scenario;
    }

    // A full member with a slow disk counts as down, so slow disks are combined only with faults of the witness.
    private void AddWitnessAndFault()
    {
        _steps.Add(new ScenarioStep(0, "witness"));
        int victim = 1 + _random.Next(_memberCount);
        switch (_random.Next(4))
        {
            case 0:
                AddSlowDisksAndLinks();
                if (_random.Chance(0.5))
                    AddRecurringFaults(FaultStartMicros, _memberCount + 1);
                break;
            case 1:
                // The victim reaches only the witness for less than an election timeout, and then fails.
                foreach (int otherMember in Enumerable.Range(1, _memberCount).Where(member => member != victim))
                    AddStep(FaultStartMicros, $"cut {victim} {otherMember}");
                AddStep(FaultStartMicros, $"do bulk0 {victim} bulk {BulkWriteBytes}");
                AddStep(FaultStartMicros + 100_000 + _random.Next(400_000), $"{(_random.Chance(0.5) ? "kill" : "crash")} {victim}");
                break;
            default:
                AddFault(victim);
                break;
        }
    }

    private void AddSlowDisksAndLinks()
    {
        // Sometimes slow down only one member. That member is the leader often enough to test that a slow leader transfers leadership.
        int slowMember = _random.Chance(0.35) ? 1 + _random.Next(_memberCount) : 0;
        double slowDiskChance = _random.Chance(0.65) ? 1 : 0.6;
        bool limitsBandwidth = _random.Chance(0.2);
        for (int member = 1; member <= _memberCount; member++)
        {
            if (_flushDelayMicros > 0 && (slowMember == 0 ? _random.Chance(slowDiskChance) : member == slowMember))
                AddStep(FaultStartMicros, $"flush {member} {_flushDelayMicros}");
            if (limitsBandwidth)
                AddStep(FaultStartMicros, $"bandwidth {member} {128 * 1024}");
        }
    }

    private void AddFault(int victim)
    {
        long atMicros = FaultStartMicros + _random.Next(3_000_000);
        switch (_random.Next(_flushDelayMicros == 0 ? 6 : 9))
        {
            case 0 or 5:
                AddSlowSnapshotTransfer(atMicros, victim);
                break;
            case 1 or 2:
                AddDamage(atMicros, victim);
                break;
            case 3:
                AddRecurringFaults(atMicros, victim);
                break;
            case 4 or 6:
                AddStep(
                    atMicros, $"{(_random.Chance(_flushDelayMicros == 0 ? 0.7 : 0.3) ? "hang" : _random.Chance(0.5) ? "kill" : "crash")} {victim}");
                break;
            default:
                break;
        }
    }

    // Makes a new learner, or a follower that has missed too much, fetch the state more slowly than the log grows.
    private void AddSlowSnapshotTransfer(long atMicros, int victim)
    {
        if (_random.Chance(0.5) && !_hasWitness)
        {
            victim = _memberCount + 1;
            AddStep(atMicros + 1_000_000, $"learner");
        }
        else
        {
            AddStep(atMicros - 1_000_000, $"kill {victim}");
            AddStep(atMicros + 1_000_000, $"start {victim}");
        }
        AddStep(atMicros + 1_000_000, $"narrow {victim} {4096 << _random.Next(2)}");
        if (_random.Chance(0.3))
            AddRecurringFaults(atMicros + 3_000_000, victim);
        for (long nextWriteMicros = FaultStartMicros; nextWriteMicros < _runDurationMicros; nextWriteMicros += BulkWriteIntervalMicros)
            AddStep(
                nextWriteMicros, $"do bulk{nextWriteMicros / BulkWriteIntervalMicros % 8} {1 + _random.Next(_memberCount)} bulk {BulkWriteBytes}");
    }

    private void AddDamage(long atMicros, int victim)
    {
        for (int bitFlipsLeft = 1 + _random.Next(16); bitFlipsLeft > 0; bitFlipsLeft--)
            AddStep(atMicros, $"rot {victim} {_random.Next(1 << 20)}");
        AddStep(atMicros + _random.Next(500_000), $"do verifier {victim} verify");
    }

    private void AddRecurringFaults(long atMicros, int victim)
    {
        for (; atMicros < _runDurationMicros; atMicros += 200_000 + _random.Next(2_500_000))
        {
            (string faultVerb, string recoveryVerb) = RecurringFaults[_random.Next(RecurringFaults.Length)];
            AddStep(atMicros, $"{faultVerb} {victim}");
            atMicros += 100_000 + _random.Next(2_000_000);
            AddStep(atMicros, $"{recoveryVerb} {victim}");
        }
    }

    private void AddStep(long atMicros, FormattableString step) =>
        _steps.Add(new ScenarioStep(atMicros + (_hasWitness ? WitnessJoinMicros : 0), FormattableString.Invariant(step)));
}
