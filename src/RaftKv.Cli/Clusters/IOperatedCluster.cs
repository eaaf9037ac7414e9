using RaftKv.Diagnostics;
using RaftKv.Operations;

namespace RaftKv.Cli.Clusters;

/// <summary>A running cluster as the commands see it, of an application or of servers.</summary>
/// <remarks>Calls fail with <see cref="RaftKvException"/>, or with <see cref="IOException"/> for what that kind of cluster does not do.</remarks>
internal interface IOperatedCluster : IAsyncDisposable
{
    /// <summary>Asks the members that were named, and then the others that they know. Those that do not answer are in the list too.</summary>
    Task<IReadOnlyList<MemberView>> SurveyAsync(CancellationToken cancellationToken);

    /// <summary>The same for a view that is drawn again and again. Of servers it has only those that were named.</summary>
    Task<IReadOnlyList<MemberView>> PollAsync(CancellationToken cancellationToken) => SurveyAsync(cancellationToken);

    /// <summary>The members as one of them knows them, also without a leader.</summary>
    Task<IReadOnlyList<ListedMember>> ListMembersAsync(CancellationToken cancellationToken);

    /// <summary>Has a member that answered collect facts about all members, as JSON.</summary>
    Task<string> GetFactsAsync(MemberView member, bool withHashes, CancellationToken cancellationToken);

    /// <summary>Changes the members.</summary>
    /// <param name="order">The change. Its numbers are <see cref="ListedMember.Id"/>; 0 for a new member that was given none.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>For a new member its id and how it is started; else null.</returns>
    Task<(string Id, string Next)?> ChangeMembersAsync(MembershipOrder order, CancellationToken cancellationToken);

    Task MoveLeaderAsync(ListedMember member, CancellationToken cancellationToken);

    /// <summary>Reads a range of any size as of one revision, in the order of its keys.</summary>
    Task ReadAsync(KeyRange range, RangeOptions options, Action<KeyValue> take, CancellationToken cancellationToken);

    Task<long> CountAsync(KeyRange range, CancellationToken cancellationToken);

    Task<PutResult> PutAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, CancellationToken cancellationToken);

    Task<DeleteResult> DeleteAsync(KeyRange range, CancellationToken cancellationToken);

    Task CompactAsync(long revision, CancellationToken cancellationToken);

    /// <summary>Ends all alarms; returns those that were on, in words.</summary>
    Task<IReadOnlyList<string>> DisarmAsync(CancellationToken cancellationToken);

    /// <summary>Writes a backup: the store's own form of an application, etcd's of a server, which is always of what that member has.</summary>
    Task BackupAsync(Stream destination, bool serializable, Action<long, long> progress, CancellationToken cancellationToken);
}
