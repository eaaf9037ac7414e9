using RaftKv.Etcd.Members;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire.Stored;
using RaftKv.EtcdFiles.Members;
using RaftKv.Images;

namespace RaftKv.Etcd.Takeover;

/// <summary>A summary of the state that etcd clients can change: keys, users and members.</summary>
internal sealed class EtcdSummary
{
    internal EtcdSummary(long revision, ReadOnlyMemory<byte> authRecord, ReadOnlyMemory<byte> memberListRecord)
    {
        AuthData auth = AuthStore.Parse(authRecord);
        (Revision, IsAuthEnabled, AuthRevision) = (revision, auth.Enabled, (long)auth.Revision);
        Members =
        [
            .. MemberList.Parser.ParseFrom(memberListRecord.Span).Members.Select(member => new EtcdMemberInfo
            {
                Id = member.ID,
                Name = member.Name,
                PeerUrls = member.PeerURLs,
                ClientUrls = member.ClientURLs,
                IsLearner = member.IsLearner,
            }),
        ];
    }

    /// <summary>The latest revision of the keys.</summary>
    public long Revision { get; }

    /// <summary>Whether authentication is enabled.</summary>
    public bool IsAuthEnabled { get; }

    /// <summary>The revision of the users and roles, as <c>auth status</c> reports it.</summary>
    public long AuthRevision { get; }

    /// <summary>The members. The list is empty if the store has never served the etcd API.</summary>
    public IReadOnlyList<EtcdMemberInfo> Members { get; }

    /// <summary>The bytes in use in the converted store, which count toward the quota. It is 0 in the summary of an image.</summary>
    public long StoreBytesUsed { get; internal init; }

    /// <summary>Summarizes an image of a store.</summary>
    public static EtcdSummary Of(StoreImage image)
    {
        ArgumentNullException.ThrowIfNull(image);
        return new EtcdSummary(
            image.Revision, image.GetRecord(AuthStore.RecordName)?.Value ?? default,
            image.GetRecord(EtcdMemberRegistry.RecordName)?.Value ?? default);
    }
}
