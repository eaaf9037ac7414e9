using System.Globalization;
using System.Text;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using RaftKv.Testing.Histories;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>
/// Writes and deletes secrets, and erases them. A member that reports an erasure as done must have no earlier secret in any file, even after a power
/// failure. The workload's other checks show that no live data is lost.
/// </summary>
internal sealed class ErasureWorkload(KeyValueWorkload workload)
{
    // The secrets, each with the revision that deleted it.
    private readonly List<(byte[] Marker, long Revision, bool WasRetried)> _deletedSecrets = [];
    private long _erasedRevision;
    private bool _isWriteInFlight;

    /// <summary>The revision of the newest erasure that any member has applied.</summary>
    public long ErasedRevision => _erasedRevision = workload.Cluster.Nodes
        .Select(static node => (node.Machine as KeyValueStateMachine)?.Metadata.ErasureRecord.Revision ?? 0).Append(_erasedRevision).Max();

    /// <summary>Adds secrets and erasures to some scenarios, and power failures that are likely to interrupt the erasures.</summary>
    public static Scenario AddErasureSteps(Scenario scenario)
    {
        SplittableRandom random = new SplittableRandom(scenario.Seed).Fork("erasures");
        if (!random.Chance(scenario.Build == SimulatedBuildCatalog.LastBuild ? 0.5 : 0.1))
            return scenario;
        List<ScenarioStep> steps = [.. scenario.Steps];
        void AddStep(long atMicros, FormattableString stepText) => steps.Add(new ScenarioStep(atMicros, FormattableString.Invariant(stepText)));
        int RandomMember() => 1 + random.Next(scenario.Members);
        for (long atMicros = random.Next(300_000L); atMicros < scenario.RunMicros; atMicros += 1 + random.Next(600_000L))
            AddStep(atMicros, $"do x{steps.Count} {RandomMember()} secret {random.NextUInt64():x16} {random.Next(2) * random.Next(1500)}");
        bool cutsPower = random.Chance(0.5);
        for (long atMicros = 1_000_000 + random.Next(3_000_000L); atMicros < scenario.RunMicros; atMicros += 1 + random.Next(5_000_000L))
        {
            AddStep(atMicros, $"do x{steps.Count} {RandomMember()} erase");
            (int victim, long powerCutAtMicros) = (RandomMember(), atMicros + random.Next(600_000L));
            if (!cutsPower)
                continue;
            AddStep(powerCutAtMicros, $"{(random.Chance(0.5) ? "power" : "storepower")} {victim} {1 + random.Next(40)}");
            AddStep(powerCutAtMicros + 1 + random.Next(1_500_000L), $"start {victim}");
        }
        return scenario.With([.. steps.Where(step => step.AtMicros < scenario.RunMicros).OrderBy(static step => step.AtMicros)]);
    }

    /// <summary>Puts a secret in a key and a value, and deletes it with a response that its session keeps.</summary>
    public async Task PutAndDeleteSecretAsync(string client, SimulatedNode node, string marker, long paddingLength)
    {
        (string key, string value) = ($"secret/{marker}", marker + new string('x', (int)paddingLength));
        // A page may store the beginning of a key apart from its rest.
        byte[] searchPattern = Encoding.ASCII.GetBytes(marker[4..]);
        int proposalCount = 0;
        void CountProposal(ReadOnlyMemory<byte> command) => proposalCount += command.Span.IndexOf(searchPattern) >= 0 ? 1 : 0;
        workload.Cluster.OnProposing += CountProposal;
        StoreAnswer? deleteResponse = await workload.Calls.CallAndRecordAsync(client, node, $"put {key} {value}").ConfigureAwait(false) is null
            ? null
            : await workload.Calls.CallAndRecordAsync(client, node, $"txn {key}={value} ? get {key} ; del {key} :").ConfigureAwait(false);
        workload.Cluster.OnProposing -= CountProposal;
        if (deleteResponse is { Succeeded: true })
            _deletedSecrets.Add((searchPattern, deleteResponse.Revision, WasRetried: proposalCount > 2));
    }

    public async Task EraseAsync(SimulatedNode node)
    {
        if (!node.IsWorking)
            return;
        ResponseTrustTracker trustTracker = workload.CreateTrustTracker(node);
        Task<ErasureStatus> erasureTask = workload.StoreOf(node).EraseAsync(TimeSpan.FromSeconds(5));
        await KeyValueWorkload.WaitForTaskOrProcessExitAsync(erasureTask, node).ConfigureAwait(false);
        if (!erasureTask.IsCompleted || erasureTask.Exception?.InnerException is RaftKvException or ObjectDisposedException
            || !trustTracker.IsTrusted)
            return;
        ErasureStatus status = await erasureTask.ConfigureAwait(false);
        IEnumerable<SimulatedNode> finishedMembers = workload.TrustedMembers().Where(
            member => status.Members.Any(report => report.NodeId == member.Id && report.IsDone));
        if (finishedMembers.SelectMany(member => FindUnerasedSecrets(member, status.Revision)).FirstOrDefault() is { } violation)
            throw new SimulationException(violation);
    }

    /// <summary>Whether every sound member has finished the last erasure that was requested, even if its caller has crashed.</summary>
    public bool IsLastErasureFinished()
    {
        if (workload.TrustedMembers().FirstOrDefault() is not { } member)
            return true;
        // The watches learn of a revision without changes only with the next change.
        if (MachineOf(member).Metadata.ErasureRecord.RequestedRevision == MachineOf(member).Store.Revision && !_isWriteInFlight)
            workload.FailRunOnError(WriteToAdvanceWatchesAsync(member));
        return MachineOf(member).Metadata.ErasureRecord.PendingRequestRevision == 0
            && (ErasedRevision == 0 || workload.TrustedMembers().All(HasFinishedErasure));
    }

    public IEnumerable<string> FindViolations() =>
        workload.TrustedMembers().SelectMany(node => FindUnerasedSecrets(node, MachineOf(node).Metadata.ErasureRecord.Revision));

    private static KeyValueStateMachine MachineOf(SimulatedNode node) => (KeyValueStateMachine)node.Machine!;

    // A member with a new disk inherits the report of the old one, so look at its files too.
    private static bool HasFinishedErasure(SimulatedNode node)
    {
        MvccStore store = MachineOf(node).Store;
        using MvccReadTransaction view = store.BeginRead();
        long revision = ErasureRecord.Read(view).Revision;
        return revision == 0 || (ErasureReport.Read(view, node.Id)?.Step == ErasureStep.Done && store.ErasedRevision >= revision
            && node.Disk.Files().Contains(FormattableString.Invariant($"erased-0-{revision}")));
    }

    private async Task WriteToAdvanceWatchesAsync(SimulatedNode node)
    {
        _isWriteInFlight = true;
        await workload.WriteAsync(node).ConfigureAwait(false);
        _isWriteInFlight = false;
    }

    // A distorted state may have kept a secret. The simulated log store cannot erase, and members report that.
    private IEnumerable<string> FindUnerasedSecrets(SimulatedNode node, long revision)
    {
        if (!workload.HasAnyMemberEverDiverged && _deletedSecrets.Exists(secret => secret.Revision <= revision))
            workload.Cluster.ActiveCheckers.Add(typeof(ErasureWorkload));
        SimulatedDisk disk = node.Disk.CopyWithOnlyFlushedData();
        return workload.HasAnyMemberEverDiverged ? [] :
            from path in disk.Files()
            where path != SimulatedLogStore.JournalFilePath
            let content = disk.ReadFile(path)
            from secret in _deletedSecrets
            // The abandoned attempt of a retried write can enter the log at any later time. It never reaches the store.
            where !secret.WasRetried || path.EndsWith(MvccStore.FileName, StringComparison.Ordinal)
            where secret.Revision <= revision && content.AsSpan().IndexOf(secret.Marker) >= 0
            select string.Create(
                CultureInfo.InvariantCulture,
                $"member {node.Id} has erased up to revision {revision}, but {path} holds a secret that was deleted at {secret.Revision}");
    }
}
