using System.Globalization;
using RaftKv.Backups;
using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Backups;

/// <summary>The part of a random scenario that concerns backups.</summary>
/// <remarks>
/// Its steps are clients' actions that begin with <c>backup</c>:
/// <code>
/// on seeks|streams [keys] members save backups, to a target whose streams can seek or not; see SimulatedBackupEncryptionKeys
/// target fault millis     see SimulatedBackupTarget.ActiveFaultName
/// latency millis          the longest time that the target takes for a request
/// archive                 the target archives all full backups
/// clock hours millis      the member's wall clock is wrong
/// check [samples], drill  see RestoreChecker and DisasterRecoveryScenario.RunRestoreDrill
/// user, cache, ...        see BackupWorkloadActions
/// </code>
/// </remarks>
internal sealed class BackupWorkload
{
    private static readonly string[] BackupTargetFaultNames = ["refuses", "hangs", "drops", "garbles", "throttles", "locks", "interrupts"];
    private static readonly int[] ClockErrorHours = [2, 60 * 24, -2, -60 * 24];

    private readonly Workload _workload;
    private readonly SplittableRandom _random;
    private readonly SortedDictionary<NodeId, ReplicatedObject<ReplicatedCounterState>> _replicatedCounters = [];
    private int _activeFaultCount;
    private bool _wasDisturbed;
    private bool _areObjectsIntact = true;

    public BackupWorkload(Workload workload, bool canSeek, string? encryptionMode, int sessionsMax)
    {
        (_workload, _random) = (workload, workload.Cluster.Random.Fork("restores"));
        DateTimeOffset start = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);
        SimulatedBackupTarget target = new(workload.Cluster.Random.Fork("target"))
        {
            AreDownloadsSeekable = canSeek,
            EncryptionKeys = new(encryptionMode),
        };
        Environment = new SimulatedBackupEnvironment(workload.Cluster, target, new ExpectedStateLedger(null, sessionsMax), start)
        {
            IsNodeStateTrusted = node => workload.CreateTrustTracker(node).IsTrusted,
        };
    }

    public SimulatedBackupEnvironment Environment { get; }

    /// <summary>The newest revision that was saved. Null if the target or a clock has had a fault, or the build cannot save backups.</summary>
    public long? SavedRevision => _wasDisturbed || Environment.Target.WasAnyFileDamaged || Environment.Target.AllWrittenFiles.Count == 0
        ? null
        : Environment.Target.AllWrittenFiles.Max(static file => file.Name?.Revision);

    /// <summary>Adds backup steps to some scenarios, mostly to those whose build supports backups from the start.</summary>
    public static Scenario AddBackupSteps(Scenario scenario)
    {
        SplittableRandom random = new SplittableRandom(scenario.Seed).Fork("backups");
        if (!random.Chance(scenario.Build == SimulatedBuildCatalog.LastBuild ? 0.7 : 0.1))
            return scenario;
        SplittableRandom encryptionRandom = new SplittableRandom(scenario.Seed).Fork("encryption");
        string encryptionMode = encryptionRandom.Chance(0.6)
            ? $" {SimulatedBackupEncryptionKeys.EncryptionModes[encryptionRandom.Next(SimulatedBackupEncryptionKeys.EncryptionModes.Count)]}"
            : "";
        List<ScenarioStep> steps = [new(0, $"do b0 1 backup on {(random.Chance(0.5) ? "seeks" : "streams")}{encryptionMode}"), .. scenario.Steps];
        void AddRandomSteps(double perSecond, Func<FormattableString> nextAction)
        {
            for (int stepsLeft = (int)(random.NextDouble() + (perSecond * scenario.RunMicros / 1e6)); stepsLeft > 0; stepsLeft--)
            {
                string clientAndMember = FormattableString.Invariant($"b{steps.Count} {1 + random.Next(scenario.Members)}");
                steps.Add(new(1 + random.Next(scenario.RunMicros - 1), $"do {clientAndMember} {FormattableString.Invariant(nextAction())}"));
            }
        }
        double RandomRate(double perSecond) => random.Chance(0.5) ? perSecond * random.NextDouble() : 0;

        AddRandomSteps(2 + (8 * random.NextDouble()), () => $"backup {BackupWorkloadActions.PickRandomAction(random)}");
        AddRandomSteps(
            RandomRate(1), () => $"backup target {BackupTargetFaultNames[random.Next(BackupTargetFaultNames.Length)]} {100 + random.Next(1500)}");
        AddRandomSteps(RandomRate(1), () => $"backup clock {ClockErrorHours[random.Next(ClockErrorHours.Length)]} {100 + random.Next(1000)}");
        AddRandomSteps(RandomRate(2), () => $"compact {0}");
        AddRandomSteps(RandomRate(0.1), () => $"backup {"drill"}");
        AddRandomSteps(0.1, () => $"backup {"check"}");
        AddRandomSteps(RandomRate(0.05), () => $"backup {"archive"}");
        return scenario.With([.. steps.OrderBy(static step => step.AtMicros)]);
    }

    public void RunAction(string[] words, SimulatedNode node, KeyValueStore store, SplittableRandom random)
    {
        switch (words)
        {
            case ["target", var fault, var millis]:
                Environment.Target.ActiveFaultName = fault;
                ScheduleFaultEnd(millis, () => Environment.Target.ActiveFaultName = null);
                break;
            case ["clock", var hours, var millis]:
                Environment.WallClockOffsets[node.Id] = TimeSpan.FromHours(int.Parse(hours, CultureInfo.InvariantCulture));
                ScheduleFaultEnd(millis, () => Environment.WallClockOffsets.Remove(node.Id));
                break;
            case ["latency", var millis]:
                Environment.Target.LatencyMicrosMax = 1000 * long.Parse(millis, CultureInfo.InvariantCulture);
                break;
            case ["archive"]:
                foreach (SimulatedBackupFile fullBackup in Environment.Target.Files.Values.Where(static file => file.Name is { IsFullBackup: true }))
                    Environment.Target.Archive(fullBackup);
                break;
            case ["check"]:
                new RestoreChecker(Environment, random).CheckAll(sampleCount: 1);
                break;
            case ["check", var samples]:
                new RestoreChecker(Environment, random).CheckAll(int.Parse(samples, CultureInfo.InvariantCulture));
                break;
            case ["drill"]:
                DisasterRecoveryScenario.RunRestoreDrill(Environment, random);
                break;
            default:
                // The write's result is irrelevant, because the ledger records what was committed.
                _workload.FailRunOnError(WriteAsync(words[0], node, store, random));
                break;
        }
    }

    /// <summary>Called after a member has applied entries. It records whether every member's state is still trusted.</summary>
    public void UpdateObjectIntegrity() => _areObjectsIntact &= Environment.Cluster.Nodes.All(Environment.IsNodeStateTrusted);

    public void CloseReplicatedCounter(NodeId member)
    {
        if (_replicatedCounters.Remove(member, out ReplicatedObject<ReplicatedCounterState>? counter))
            counter.Dispose();
    }

    /// <summary>Whether everything is saved. That must happen some time after the last fault, if the cluster's format supports backups.</summary>
    public bool IsFullyBackedUp()
    {
        if (Environment.Target.HasBackupOfCorruptState || Environment.Cluster.Leader is not { IsWorking: true } leader
            || leader.Driver!.Status.Configuration.Identity == 0 || !Commands.MachineFormat.HasRecords(leader.Driver.ActiveFormat.Machine))
            return _activeFaultCount == 0;
        try
        {
            using MvccReadTransaction view = ((KeyValueStateMachine)leader.Machine!).Store.BeginRead();
            BackupState state = BackupState.Read(view);
            // A leader with a distorted state can record a key ID that does not exist. The backups then fail and say so.
            if (_workload.HasAnyMemberEverDiverged && !Environment.Target.EncryptionKeys.CreateRestoreKeys().CanRead(state.EncryptionKeyId))
                return _activeFaultCount == 0;
            Environment.Target.EncryptionKeys.RequireOnlyCurrentKey(state, Environment.Target);
            return _activeFaultCount == 0 && state is { LastFullBackup: { } fullBackup, Failure: null, HasKeyChangedSinceFullBackup: false }
                && state.LastSuccessRevision == view.Revision
                && state.ErasedRevision >= Machine.ErasureRecord.Read(view).Revision
                && Environment.Target.Files.GetValueOrDefault(fullBackup)?.IsArchived != true;
        }
        catch (StorageException)
        {
            // A leader whose store is damaged is about to be replaced.
            return false;
        }
    }

    /// <summary>Throws if the Restore property is violated.</summary>
    /// <param name="checkRestored">Further checks of the restored store.</param>
    /// <param name="runLastScenario">A further scenario that starts from the backups.</param>
    public void VerifyRestoreProperty(Func<KeyValueStore, Task> checkRestored, Action<SimulatedBackupTarget, SplittableRandom> runLastScenario)
    {
        if (!_workload.HasAnyMemberEverDiverged && Environment.Ledger.RevisionErasedBeforeBackup is { } revision)
            throw new SimulationException($"Restore: an erasure compacted revision {revision} before it was backed up.");
        new RestoreChecker(Environment, _random).CheckAll(sampleCount: 4);
        using DisasterRecoveryScenario scenario = new(Environment, _random, _areObjectsIntact);
        scenario.Run(checkRestored);
        runLastScenario(Environment.Target, _random.Fork("newer truth"));
    }

    private void ScheduleFaultEnd(string millis, Action endFault)
    {
        (_activeFaultCount, _wasDisturbed) = (_activeFaultCount + 1, true);
        Environment.Cluster.Events.ScheduleAfter(1000 * long.Parse(millis, CultureInfo.InvariantCulture), () =>
        {
            _activeFaultCount--;
            endFault();
        });
    }

    private async Task WriteAsync(string action, SimulatedNode node, KeyValueStore store, SplittableRandom random)
    {
        ResponseTrustTracker trustTracker = _workload.CreateTrustTracker(node);
        ReplicatedObject<ReplicatedCounterState> GetOrOpenCounter() =>
            _replicatedCounters.TryGetValue(node.Id, out ReplicatedObject<ReplicatedCounterState>? openCounter)
                ? openCounter
                : _replicatedCounters[node.Id] = ReplicatedCounterState.Open(store);
        try
        {
            await BackupWorkloadActions.RunAsync(action, store, GetOrOpenCounter, random).InPlace();
        }
        catch (Exception error) when (error is RaftKvException or ObjectDisposedException
            || (!trustTracker.IsTrusted && error is not FormatException))
        {
            // Failures are expected, because members stop and restart.
        }
    }
}
