using RaftKv.Etcd.Members;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire.Stored;
using RaftKv.EtcdFiles.Members;
using RaftKv.Images;

namespace RaftKv.Etcd.Takeover;

/// <summary>How far a store has come in what etcd's clients can change: keys, users and members.</summary>
public sealed class EtcdSummary
{
    internal EtcdSummary(long revision, ReadOnlyMemory<byte> users, ReadOnlyMemory<byte> members)
    {
        AuthData auth = AuthStore.Read(users);
        (Revision, IsAuthEnabled, AuthRevision) = (revision, auth.Enabled, (long)auth.Revision);
        Members =
        [
            .. MemberList.Parser.ParseFrom(members.Span).Members.Select(member => new EtcdMemberInfo
            {
                Id = member.ID,
                Name = member.Name,
                PeerUrls = member.PeerURLs,
                ClientUrls = member.ClientURLs,
                IsLearner = member.IsLearner,
            }),
        ];
    }

    /// <summary>The newest revision of the keys.</summary>
    public long Revision { get; }

    /// <summary>Whether users count.</summary>
    public bool IsAuthEnabled { get; }

    /// <summary>The revision of users and roles, as <c>auth status</c> tells it.</summary>
    public long AuthRevision { get; }

    /// <summary>The members; none for a store that has never served the etcd API.</summary>
    public IReadOnlyList<EtcdMemberInfo> Members { get; }

    /// <summary>Sums up what a store held at one moment.</summary>
    public static EtcdSummary Of(StoreImage image)
    {
        ArgumentNullException.ThrowIfNull(image);
        return new EtcdSummary(
            image.Revision, image.GetRecord(AuthStore.RecordName)?.Value ?? default, image.GetRecord(MemberRegistry.RecordName)?.Value ?? default);
    }
}
