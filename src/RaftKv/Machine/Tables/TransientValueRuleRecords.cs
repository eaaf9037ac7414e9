using System.Security.Cryptography;
using RaftKv.Commands;
using RaftKv.Records;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>
/// The rules for which old values the history drops. Each rule is a record, so all members have the same rules. A rule consists of a key prefix and a
/// value prefix, each length-prefixed. A record that is not a valid rule is ignored.
/// </summary>
internal static class TransientValueRuleRecords
{
    private const string NamePrefix = "raftkv/transient/";

    private static readonly byte[] BlobPrefix = BlobNames.ForRecord(KeyRange.ToUtf8(NamePrefix));

    /// <summary>The change that adds a rule.</summary>
    public static RecordChange CreateRecordChange(ReadOnlyMemory<byte> keyPrefix, ReadOnlyMemory<byte> valuePrefix)
    {
        ReadOnlyMemory<byte> encodedRule = FieldWriter.MeasureAndWrite(writer =>
        {
            writer.WriteBytes(keyPrefix.Span);
            writer.WriteBytes(valuePrefix.Span);
        });
        return new RecordChange { Name = NamePrefix + Convert.ToHexStringLower(SHA256.HashData(encodedRule.Span)), Value = encodedRule };
    }

    public static TransientValues[] ReadAll(MvccWriteTransaction batch) => Decode(batch.ListBlobs(BlobPrefix, default, int.MaxValue));

    public static TransientValues[] ReadAll(MvccReadTransaction view) => Decode(view.ListBlobs(BlobPrefix, default, int.MaxValue));

    /// <summary>The rule in a record, copied; null for any other record.</summary>
    public static TransientValues? TryParseRule(ReadOnlySpan<byte> name, ReadOnlyMemory<byte> value) =>
        name.StartsWith(BlobNames.ParseRecordName(BlobPrefix)) ? Decode(value.ToArray()) : null;

    private static TransientValues[] Decode(IReadOnlyList<NamedBlob> blobs) =>
        blobs.Count == 0 ? [] : [.. blobs.Select(Decode).OfType<TransientValues>()];

    private static TransientValues? Decode(NamedBlob blob) => Decode(StoredRecordTable.Decode("", blob.Value).Value);

    private static TransientValues? Decode(ReadOnlyMemory<byte> value)
    {
        FieldReader reader = new(value);
        TransientValues rule = new() { KeyPrefix = reader.ReadBytes(), ValuePrefix = reader.ReadBytes() };
        return reader.IsFullyRead && !rule.KeyPrefix.IsEmpty ? rule : null;
    }
}
