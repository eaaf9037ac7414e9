using System.ComponentModel;
using System.Security.Cryptography;
using Google.Protobuf;
using Grpc.Core;
using RaftKv.Client.Calls;
using RaftKv.Client.Connections;
using RaftKv.Etcd.Wire;

namespace RaftKv.Client.Administration;

/// <summary>What operators do to a cluster: members, state, alarms and backups. Compaction is <see cref="IKeyValueStore.CompactAsync"/>.</summary>
/// <remarks>Calls fail with <see cref="RaftKvException"/>, which has the server's own words.</remarks>
public sealed class ClusterAdministration
{
    private const int ChecksumBytes = 32;

    private readonly ConnectionSet _connections;
    private readonly CallRunner _calls;
    private readonly Login _login;

    internal ClusterAdministration(ConnectionSet connections, CallRunner calls, Login login)
    {
        (_connections, _calls, _login) = (connections, calls, login);
        Users = new UserAdministration(calls);
    }

    /// <summary>Who may do what.</summary>
    public UserAdministration Users { get; }

    /// <summary>The cluster's members.</summary>
    public async Task<IReadOnlyList<ClusterMember>> ListMembersAsync(CancellationToken cancellationToken = default) =>
        await ListMembersAsync(serializable: false, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc cref="ListMembersAsync(CancellationToken)"/>
    /// <param name="serializable">Whether a member answers from what it has, possibly stale, even without a leader.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task<IReadOnlyList<ClusterMember>> ListMembersAsync(bool serializable, CancellationToken cancellationToken = default)
    {
        MemberListRequest request = new() { Linearizable = !serializable };
        MemberListResponse found = await _calls.RunAsync(
            serializable ? CallKind.LocalRead : CallKind.Read,
            attempt => attempt.At.Members.MemberListAsync(request, attempt.Options).ResponseAsync,
            cancellationToken).ConfigureAwait(false);
        return [.. found.Members.Select(Read)];
    }

    /// <summary>Adds a member, which is started afterwards.</summary>
    /// <param name="peerUrl">Where the others will reach it.</param>
    /// <param name="isLearner">Whether it gets no vote before <see cref="PromoteMemberAsync"/>.</param>
    /// <param name="cancellationToken">Ends the wait; it may be added all the same.</param>
    public async Task<ClusterMember> AddMemberAsync(string peerUrl, bool isLearner = false, CancellationToken cancellationToken = default)
    {
        MemberAddRequest request = new() { PeerURLs = { peerUrl }, IsLearner = isLearner };
        MemberAddResponse added = await _calls.RunAsync(
            CallKind.Write, attempt => attempt.At.Members.MemberAddAsync(request, attempt.Options).ResponseAsync, cancellationToken)
            .ConfigureAwait(false);
        return Read(added.Member);
    }

    /// <summary>Removes a member for good.</summary>
    public async Task RemoveMemberAsync(ulong id, CancellationToken cancellationToken = default) => await _calls.RunAsync(
        CallKind.Write,
        attempt => attempt.At.Members.MemberRemoveAsync(new MemberRemoveRequest { ID = id }, attempt.Options).ResponseAsync,
        cancellationToken).ConfigureAwait(false);

    /// <summary>Gives a learner that has caught up a vote.</summary>
    public async Task PromoteMemberAsync(ulong id, CancellationToken cancellationToken = default) => await _calls.RunAsync(
        CallKind.Write,
        attempt => attempt.At.Members.MemberPromoteAsync(new MemberPromoteRequest { ID = id }, attempt.Options).ResponseAsync,
        cancellationToken).ConfigureAwait(false);

    /// <summary>Tells all members that one is reached at another URL.</summary>
    public async Task MoveMemberAsync(ulong id, string peerUrl, CancellationToken cancellationToken = default) => await _calls.RunAsync(
        CallKind.Repeatable,
        attempt => attempt.At.Members.MemberUpdateAsync(new MemberUpdateRequest { ID = id, PeerURLs = { peerUrl } }, attempt.Options).ResponseAsync,
        cancellationToken).ConfigureAwait(false);

    /// <summary>Makes a voter the leader. Only the leader takes this, so it must be among the client's endpoints.</summary>
    public async Task MoveLeaderAsync(ulong id, CancellationToken cancellationToken = default)
    {
        IReadOnlyList<EndPointStatus> all = await GetStatusAsync(waits: false, cancellationToken).ConfigureAwait(false);
        string? leader = all.FirstOrDefault(status => status.Failure is null && status.MemberId == status.LeaderId)?.EndPoint;
        Connection at = _connections.All.FirstOrDefault(connection => connection.Address == leader)
            ?? throw all.FirstOrDefault(status => status.Failure?.Error == RaftKvError.AccessDenied)?.Failure
                ?? new RaftKvException("None of the endpoints is the leader.", WriteOutcome.NotApplied) { Error = RaftKvError.NotLeader };
        MoveLeaderRequest request = new() { TargetID = id };
        await _calls.RunAsync(
            CallKind.Write, attempt => attempt.At.Maintenance.MoveLeaderAsync(request, attempt.Options).ResponseAsync, at, cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>Asks each endpoint of the client how it is, all at the same time. Those that do not answer are in the list too.</summary>
    public async Task<IReadOnlyList<EndPointStatus>> GetStatusAsync(CancellationToken cancellationToken = default) =>
        await GetStatusAsync(waits: true, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc cref="GetStatusAsync(CancellationToken)"/>
    /// <param name="waits">Whether an endpoint that refuses the connection is tried again until the request's time is over.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task<IReadOnlyList<EndPointStatus>> GetStatusAsync(bool waits, CancellationToken cancellationToken = default) =>
        await Task.WhenAll(_connections.All.Select(at => AskAsync(at, waits, cancellationToken))).ConfigureAwait(false);

    /// <summary>Has a member collect facts about all members, as JSON, for <c>raftkv doctor</c>. An etcd has none.</summary>
    /// <param name="withHashes">Whether each hashes its store, which takes time.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="RaftKvException"><see cref="RaftKvError.FormatNotSpoken"/>: it is an etcd, or runs an older release.</exception>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public async Task<string> CollectFactsAsync(bool withHashes, CancellationToken cancellationToken = default)
    {
        FactsRequest request = new() { WithHashes = withHashes };
        try
        {
            return (await _calls.RunAsync(
                CallKind.LocalRead, attempt => attempt.At.Facts.CollectAsync(request, attempt.Options).ResponseAsync, cancellationToken)
                .ConfigureAwait(false)).Json;
        }
        catch (RaftKvException e) when (e.InnerException is RpcException { StatusCode: StatusCode.Unimplemented })
        {
            string message = "The server is an etcd, or runs an older release of RaftKv; neither tells the facts for a diagnosis.";
            throw new RaftKvException(message, WriteOutcome.NotApplied, inner: e) { Error = RaftKvError.FormatNotSpoken };
        }
    }

    /// <summary>Ends all alarms. An alarm whose cause is still there comes back.</summary>
    /// <returns>The alarms that were on, in words.</returns>
    public async Task<IReadOnlyList<string>> DisarmAsync(CancellationToken cancellationToken = default)
    {
        AlarmResponse found = await AlarmAsync(new AlarmRequest(), cancellationToken).ConfigureAwait(false);
        foreach (AlarmMember alarm in found.Alarms)
        {
            AlarmRequest end = new() { Action = AlarmRequest.Types.AlarmAction.Deactivate, MemberID = alarm.MemberID, Alarm = alarm.Alarm };
            await AlarmAsync(end, cancellationToken).ConfigureAwait(false);
        }
        return [.. found.Alarms.Select(alarm => $"{alarm.Alarm} of member {alarm.MemberID:x}")];
    }

    /// <summary>Writes a backup of one member in etcd's format, which <c>etcdutl snapshot restore</c> takes.</summary>
    /// <param name="destination">Receives it. What was written before an exception is no backup.</param>
    /// <param name="cancellationToken">Gives up. There is no other limit of time.</param>
    /// <returns>Its size in bytes.</returns>
    /// <exception cref="InvalidDataException">It arrived damaged.</exception>
    public Task<long> BackupAsync(Stream destination, CancellationToken cancellationToken = default) =>
        BackupWithProgressAsync(destination, progress: null, cancellationToken);

    /// <inheritdoc cref="BackupAsync"/>
    /// <param name="destination">Receives it. What was written before an exception is no backup.</param>
    /// <param name="progress">Hears how many bytes of how many have come; null for none.</param>
    /// <param name="cancellationToken">Gives up. There is no other limit of time.</param>
    public async Task<long> BackupWithProgressAsync(Stream destination, Action<long, long>? progress, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(destination);
        Connection at = await _calls.RunAsync(CallKind.LocalRead, static attempt => Task.FromResult(attempt.At), cancellationToken)
            .ConfigureAwait(false);
        try
        {
            Metadata headers = (await _login.GetAsync(at, cancellationToken).ConfigureAwait(false)).Anywhere;
            using AsyncServerStreamingCall<SnapshotResponse> call =
                at.Maintenance.Snapshot(new SnapshotRequest(), new CallOptions(headers, cancellationToken: cancellationToken));
            return await CopyAsync(call.ResponseStream, destination, progress, cancellationToken).ConfigureAwait(false);
        }
        catch (RpcException failed)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw CallRunner.Failure(at, failed, Failures.Judge(failed), mayHaveHappened: false);
        }
    }

    // The last bytes are the checksum of all before.
    private static async Task<long> CopyAsync(
        IAsyncStreamReader<SnapshotResponse> parts, Stream destination, Action<long, long>? progress, CancellationToken cancellationToken)
    {
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        ByteString last = ByteString.Empty;
        long length = 0;
        while (await parts.MoveNext(cancellationToken).ConfigureAwait(false))
        {
            hash.AppendData(last.Span);
            last = parts.Current.Blob;
            length += last.Length;
            await destination.WriteAsync(last.Memory, cancellationToken).ConfigureAwait(false);
            progress?.Invoke(length, length + (long)parts.Current.RemainingBytes);
        }
        return last.Length == ChecksumBytes && last.Span.SequenceEqual(hash.GetHashAndReset())
            ? length
            : throw new InvalidDataException("The backup arrived damaged: its checksum does not fit. Take it again.");
    }

    private static ClusterMember Read(Member member) => new()
    {
        Id = member.ID,
        Name = member.Name,
        PeerUrls = [.. member.PeerURLs],
        ClientUrls = [.. member.ClientURLs],
        IsLearner = member.IsLearner,
    };

    private async Task<EndPointStatus> AskAsync(Connection at, bool waits, CancellationToken cancellationToken)
    {
        try
        {
            if (!waits)
                await at.ReachAsync(Timeout.InfiniteTimeSpan, cancellationToken).ConfigureAwait(false);
            StatusResponse status = await _calls.RunAsync(
                CallKind.LocalRead, attempt => attempt.At.Maintenance.StatusAsync(new StatusRequest(), attempt.Options).ResponseAsync,
                at, cancellationToken).ConfigureAwait(false);
            return new EndPointStatus
            {
                EndPoint = at.Address,
                ClusterId = status.Header.ClusterId,
                MemberId = status.Header.MemberId,
                IsLearner = status.IsLearner,
                Term = status.RaftTerm,
                Applied = status.RaftAppliedIndex,
                LeaderId = status.Leader,
                Version = status.Version,
                Revision = status.Header.Revision,
                StoreBytes = status.DbSize,
                StoreBytesUsed = status.DbSizeInUse,
                Errors = [.. status.Errors],
            };
        }
        catch (RaftKvException failure)
        {
            return new EndPointStatus { EndPoint = at.Address, Failure = failure };
        }
        catch (RpcException unreached)
        {
            cancellationToken.ThrowIfCancellationRequested();
            RaftKvException failure = CallRunner.Failure(at, unreached, Failures.Judge(unreached), mayHaveHappened: false);
            return new EndPointStatus { EndPoint = at.Address, Failure = failure };
        }
    }

    private async Task<AlarmResponse> AlarmAsync(AlarmRequest request, CancellationToken cancellationToken) => await _calls.RunAsync(
        CallKind.Repeatable, attempt => attempt.At.Maintenance.AlarmAsync(request, attempt.Options).ResponseAsync, cancellationToken)
        .ConfigureAwait(false);
}
