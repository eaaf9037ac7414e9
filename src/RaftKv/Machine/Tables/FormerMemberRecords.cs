using System.Globalization;
using System.Text;
using RaftKv.Raft;
using RaftKv.Records;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Machine;

/// <summary>The records of the members that were removed automatically. A record is ignored while its member is back in the cluster.</summary>
internal static class FormerMemberRecords
{
    public const string NamePrefix = "raftkv/former-members/";

    public static string RecordNameOf(NodeId member) => NamePrefix + member.Value.ToString(CultureInfo.InvariantCulture);

    public static RecordChange CreateRecordChange(NodeId member, string? address) =>
        new() { Name = RecordNameOf(member), Value = KeyRange.ToUtf8(address ?? "") };

    public static IEnumerable<FormerMember> ReadAll(MvccReadTransaction view)
    {
        byte[] prefix = BlobNames.ForRecord(KeyRange.ToUtf8(NamePrefix));
        foreach (NamedBlob blob in view.ListBlobs(prefix, default, int.MaxValue))
        {
            string address = Encoding.UTF8.GetString(StoredRecordTable.Decode("", blob.Value).Value.Span);
            if (long.TryParse(blob.Name.Span[prefix.Length..], NumberStyles.None, CultureInfo.InvariantCulture, out long id))
                yield return new FormerMember { NodeId = new NodeId(id), Address = address.Length == 0 ? null : address };
        }
    }
}
