using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>Compares the states of members whose batches have ended at the same index, before a snapshot or a replay can hide a difference.</summary>
/// <param name="fingerprintsMax">How many fingerprints are read in the run.</param>
/// <param name="readFingerprint">Summarizes a member's state.</param>
internal sealed class BatchFingerprintComparer(int fingerprintsMax, Func<SimulatedNode, string> readFingerprint)
{
    public const string Advice = "Check that Apply uses no random numbers, clocks or unordered iteration, that its result does not depend on "
        + "batching, and that checkpoints and snapshots hold the whole state.";

    private readonly Dictionary<long, (string Fingerprint, List<MemberRun> Runs)> _statesByIndex = [];
    private int _fingerprintCount;

    /// <summary>Called when an intact member has applied a batch.</summary>
    /// <exception cref="SimulationException">Another state was seen at the batch's last index.</exception>
    public void Compare(SimulatedNode node)
    {
        if (_fingerprintCount >= fingerprintsMax)
            return;
        _fingerprintCount++;
        long index = node.LastBatchEnd.Value;
        string fingerprint = readFingerprint(node);
        MemberRun run = new(node.Id, node.BootNumber);
        _statesByIndex.TryAdd(index, (fingerprint, []));
        (string expected, List<MemberRun> runs) = _statesByIndex[index];
        if (fingerprint == expected)
        {
            runs.Add(run);
            return;
        }
        MemberRun other = runs.MaxBy(candidate => LastEqualIndex(run, candidate, index));
        long lastEqual = LastEqualIndex(run, other, index);
        throw new SimulationException(
            $"The states differ at index {index}, and were {(lastEqual > 0 ? $"last equal at index {lastEqual}" : "not compared before")}. "
            + $"Member {node.Id} has \"{fingerprint}\", but member {other.Member} had \"{expected}\""
            + $"{(other.Member == node.Id ? " when it first applied that index" : "")}. {Advice}");
    }

    // Only these two count: a third member may have agreed with one of them after the command that made them differ.
    private long LastEqualIndex(MemberRun one, MemberRun other, long differingIndex) => _statesByIndex
        .Where(state => state.Key < differingIndex && state.Value.Runs.Contains(one) && state.Value.Runs.Contains(other))
        .Select(static state => state.Key).DefaultIfEmpty().Max();

    // A restarted member applies commands again, so its earlier states prove nothing about its current one.
    private readonly record struct MemberRun(NodeId Member, long BootNumber);
}
