using RaftKv.Node;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Tests.Support;

/// <summary>Describes a state machine's store as text, so that tests can compare members.</summary>
internal static class StoreDigests
{
    /// <summary>The digest and the end of each slice, as the members compare them while a format is active.</summary>
    public static List<string> OfSlices(KeyValueStateMachine machine, int format)
    {
        List<string> digests = [];
        ReadOnlyMemory<byte> next = default;
        do
        {
            using IMachineSlice slice = machine.OpenSlice(next, format);
            SliceDigest digest = slice.Compute();
            next = digest.Next;
            digests.Add($"{Convert.ToHexString(digest.Digest.Span)}:{Convert.ToHexString(next.Span)}");
        }
        while (!next.IsEmpty);
        return digests;
    }

    /// <summary>The name and the stored bytes of each blob.</summary>
    public static List<string> OfBlobs(KeyValueStateMachine machine)
    {
        using MvccReadTransaction view = machine.Store.BeginRead();
        return [.. view.ListBlobs([], [], int.MaxValue).Select(
            static blob => $"{Convert.ToHexString(blob.Name.Span)}:{Convert.ToHexString(blob.Value.Span)}")];
    }
}
