using System.Globalization;

namespace RaftKv;

/// <summary>The store's record of its last restore or forced new cluster. It decides which keys may have been written by another cluster.</summary>
/// <param name="Revision">The revision at which the store began after that, or 0 if it has no record.</param>
internal readonly record struct RestoreRecord(long Revision)
{
    public const string Name = "raftkv/restored-at";

    /// <summary>Decodes the record's value. An empty value is no record.</summary>
    public static RestoreRecord Decode(ReadOnlyMemory<byte> value) =>
        new(long.TryParse(value.Span, NumberStyles.None, CultureInfo.InvariantCulture, out long revision) ? revision : 0);

    public byte[] Encode() => KeyRange.ToUtf8(Revision.ToString(CultureInfo.InvariantCulture));

    /// <summary>Whether a write may have been made before a restore.</summary>
    /// <param name="writeRevision">The revision of the write.</param>
    /// <param name="storeRevision">The store's current revision.</param>
    /// <remarks>
    /// etcd and earlier releases write no record, so a write also counts if it is as old as the default revision bump. It may then just be old.
    /// </remarks>
    public bool MayPredateRestore(long writeRevision, long storeRevision) =>
        (Revision > 0 && writeRevision <= Revision) || storeRevision - writeRevision >= StoreRecovery.RevisionBump;
}
