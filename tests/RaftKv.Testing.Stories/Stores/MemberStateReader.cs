using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Histories;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>Reads what a member's store holds at the end of a run.</summary>
internal static class MemberStateReader
{
    public static Func<long, HistoryEvent> CaptureMemberStateEvent(SimulatedNode node)
    {
        using MvccReadTransaction snapshot = KeyValueWorkload.MachineOf(node).Store.BeginRead();
        snapshot.TryHash(0, out uint hash);
        Storage.Mvcc.RangeResult allKeys = snapshot.Range(new RangeQuery { Key = new byte[1], RangeEnd = new byte[1] });
        KeyValuePair<string, string>[] pairs =
        [
            .. allKeys.Items.Select(pair => KeyValuePair.Create(DecodeUtf8(pair.Key), DecodeUtf8(pair.Value))).Where(
                pair => !EtcdStyleLockClient.IsExcludedFromHistory(pair.Key)),
        ];
        long revision = snapshot.Revision;
        return atMicros => new MemberState(atMicros, FormattableString.Invariant($"n{node.Id}"), revision, hash, pairs);
    }

    // All leases have expired by now, so their keys must be gone.
    public static string[] FindLeftoverLeasedKeys(SimulatedNode node, string prefix)
    {
        using MvccReadTransaction snapshot = KeyValueWorkload.MachineOf(node).Store.BeginRead();
        KeyRange keyRange = KeyRange.Prefix(prefix);
        Storage.Mvcc.RangeResult leftoverKeys = snapshot.Range(new RangeQuery { Key = keyRange.Start, RangeEnd = keyRange.End!.Value });
        return [.. leftoverKeys.Items.Select(pair => $"member {node.Id}: {DecodeUtf8(pair.Key)} outlived its lease")];
    }

    private static string DecodeUtf8(ReadOnlyMemory<byte> bytes) => System.Text.Encoding.UTF8.GetString(bytes.Span);
}
