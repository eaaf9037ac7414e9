using System.Security.Cryptography;
using Google.Protobuf;
using Grpc.Core;
using RaftKv.Client.Calls;
using RaftKv.Client.Connections;
using RaftKv.Etcd.Wire;

namespace RaftKv.Client.Administration;

/// <summary>Administers a cluster: members, status, alarms and backups. For compaction, see <see cref="IKeyValueStore.CompactAsync"/>.</summary>
/// <remarks>A failed call throws <see cref="RaftKvException"/> with the server's message.</remarks>
public sealed class ClusterAdministration
{
    private const int ChecksumBytes = 32;

    private readonly EndpointBalancer _balancer;
    private readonly RetryingCallRunner _callRunner;
    private readonly ClientAuthenticator _authenticator;

    internal ClusterAdministration(EndpointBalancer balancer, RetryingCallRunner callRunner, ClientAuthenticator authenticator)
    {
        (_balancer, _callRunner, _authenticator) = (balancer, callRunner, authenticator);
        Users = new UserAdministration(callRunner);
    }

    /// <summary>Manages users, roles and permissions.</summary>
    public UserAdministration Users { get; }

    /// <summary>The first endpoint as a URL, with the scheme that the client uses for it.</summary>
    internal string FirstEndpointUrl => _balancer.Connections[0].Address;

    /// <summary>Lists the cluster's members.</summary>
    public async Task<IReadOnlyList<ClusterMember>> ListMembersAsync(CancellationToken cancellationToken = default) =>
        await ListMembersAsync(serializable: false, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc cref="ListMembersAsync(CancellationToken)"/>
    /// <param name="serializable">Whether to read a member's local list. This works without a quorum, but may return stale data.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task<IReadOnlyList<ClusterMember>> ListMembersAsync(bool serializable, CancellationToken cancellationToken = default)
    {
        MemberListRequest request = new() { Linearizable = !serializable };
        MemberListResponse response = await _callRunner.RunAsync(
            serializable ? CallRetryKind.LocalRead : CallRetryKind.Read,
            attempt => attempt.Endpoint.ClusterClient.MemberListAsync(request, attempt.Options).ResponseAsync,
            cancellationToken).ConfigureAwait(false);
        return [.. response.Members.Select(ToClusterMember)];
    }

    /// <summary>Adds a member. Start the member after this call.</summary>
    /// <param name="peerUrl">The URL at which the other members will reach it.</param>
    /// <param name="isLearner">Whether to add it as a learner, which does not vote until <see cref="PromoteMemberAsync"/>.</param>
    /// <param name="cancellationToken">Cancels the wait. The member may still be added.</param>
    public async Task<ClusterMember> AddMemberAsync(string peerUrl, bool isLearner = false, CancellationToken cancellationToken = default)
    {
        MemberAddRequest request = new() { PeerURLs = { peerUrl }, IsLearner = isLearner };
        MemberAddResponse addResponse = await _callRunner.RunAsync(
            CallRetryKind.Write, attempt => attempt.Endpoint.ClusterClient.MemberAddAsync(request, attempt.Options).ResponseAsync, cancellationToken)
            .ConfigureAwait(false);
        return ToClusterMember(addResponse.Member);
    }

    /// <summary>Removes a member permanently.</summary>
    public async Task RemoveMemberAsync(ulong id, CancellationToken cancellationToken = default) => await _callRunner.RunAsync(
        CallRetryKind.Write,
        attempt => attempt.Endpoint.ClusterClient.MemberRemoveAsync(new MemberRemoveRequest { ID = id }, attempt.Options).ResponseAsync,
        cancellationToken).ConfigureAwait(false);

    /// <summary>Promotes a learner that has caught up to a voter.</summary>
    public async Task PromoteMemberAsync(ulong id, CancellationToken cancellationToken = default) => await _callRunner.RunAsync(
        CallRetryKind.Write,
        attempt => attempt.Endpoint.ClusterClient.MemberPromoteAsync(new MemberPromoteRequest { ID = id }, attempt.Options).ResponseAsync,
        cancellationToken).ConfigureAwait(false);

    /// <summary>Changes a member's peer URL.</summary>
    public async Task MoveMemberAsync(ulong id, string peerUrl, CancellationToken cancellationToken = default) => await _callRunner.RunAsync(
        CallRetryKind.RetryableWrite,
        attempt =>
            attempt.Endpoint.ClusterClient.MemberUpdateAsync(
                new MemberUpdateRequest { ID = id, PeerURLs = { peerUrl } }, attempt.Options).ResponseAsync,
        cancellationToken).ConfigureAwait(false);

    /// <summary>Transfers leadership to a voter. The current leader must be one of the client's endpoints.</summary>
    public async Task MoveLeaderAsync(ulong id, CancellationToken cancellationToken = default)
    {
        IReadOnlyList<EndPointStatus> statuses = await GetStatusAsync(waits: false, cancellationToken).ConfigureAwait(false);
        string? leaderAddress = statuses.FirstOrDefault(status => status.Failure is null && status.MemberId == status.LeaderId)?.EndPoint;
        EndpointConnection endpoint = _balancer.Connections.FirstOrDefault(connection => connection.Address == leaderAddress)
            ?? throw statuses.FirstOrDefault(status => status.Failure?.Error == RaftKvError.AccessDenied)?.Failure
                ?? new RaftKvException("None of the endpoints is the leader. Add the leader's address to the endpoints, or wait until a leader is "
                    + "elected.", WriteOutcome.NotApplied) { Error = RaftKvError.NotLeader };
        MoveLeaderRequest request = new() { TargetID = id };
        await _callRunner.RunAsync(
            CallRetryKind.Write, attempt => attempt.Endpoint.MaintenanceClient.MoveLeaderAsync(request, attempt.Options).ResponseAsync, endpoint,
            cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>Gets the status of all of the client's endpoints, in parallel. The result includes unreachable endpoints.</summary>
    public async Task<IReadOnlyList<EndPointStatus>> GetStatusAsync(CancellationToken cancellationToken = default) =>
        await GetStatusAsync(waits: true, cancellationToken).ConfigureAwait(false);

    /// <inheritdoc cref="GetStatusAsync(CancellationToken)"/>
    /// <param name="waits">Whether to retry an endpoint that refuses the connection, until the request timeout.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task<IReadOnlyList<EndPointStatus>> GetStatusAsync(bool waits, CancellationToken cancellationToken = default) =>
        await Task.WhenAll(_balancer.Connections.Select(endpoint => QueryStatusAsync(endpoint, waits, cancellationToken))).ConfigureAwait(false);

    /// <summary>Asks a member to collect diagnostic facts about all members, as JSON, for <c>raftkv doctor</c>. etcd does not support this.</summary>
    /// <param name="withHashes">Whether each member also hashes its store, which is slow.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="RaftKvException"><see cref="RaftKvError.FormatNotSpoken"/>: the server is etcd or an older release.</exception>
    internal async Task<string> CollectFactsAsync(bool withHashes, CancellationToken cancellationToken = default)
    {
        FactsRequest request = new() { WithHashes = withHashes };
        return (await CallRaftKvExtensionAsync(
            CallRetryKind.LocalRead, attempt => attempt.Endpoint.FactsClient.CollectAsync(request, attempt.Options).ResponseAsync,
            "provides no diagnostic data",
            cancellationToken).ConfigureAwait(false)).Json;
    }

    /// <summary>Starts an erasure, and returns its progress as JSON.</summary>
    internal async Task<string> StartErasureAsync(bool isForced, CancellationToken cancellationToken) => (await CallRaftKvExtensionAsync(
        CallRetryKind.Write, attempt => attempt.Endpoint.ErasuresClient.EraseAsync(new() { Force = isForced }, attempt.Options).ResponseAsync,
        "cannot erase",
        cancellationToken).ConfigureAwait(false)).Json;

    /// <summary>Dismisses former members, and returns the progress of the last erasure as JSON.</summary>
    internal async Task<string> DismissFormerMembersAsync(long[] memberIds, CancellationToken cancellationToken) => (await CallRaftKvExtensionAsync(
        CallRetryKind.Write, attempt =>
            attempt.Endpoint.ErasuresClient.DismissAsync(new() { Members = { memberIds } }, attempt.Options).ResponseAsync,
        "cannot dismiss former members", cancellationToken).ConfigureAwait(false)).Json;

    /// <summary>Returns the progress of the last erasure as JSON.</summary>
    internal async Task<string> GetErasureStatusAsync(CancellationToken cancellationToken) => (await CallRaftKvExtensionAsync(
        CallRetryKind.Read, static attempt => attempt.Endpoint.ErasuresClient.StatusAsync(new(), attempt.Options).ResponseAsync, "cannot erase",
        cancellationToken)
        .ConfigureAwait(false)).Json;

    /// <summary>Clears all alarms. An alarm is raised again if its cause persists.</summary>
    /// <returns>A description of each alarm that was active.</returns>
    public async Task<IReadOnlyList<string>> DisarmAsync(CancellationToken cancellationToken = default)
    {
        AlarmResponse response = await SendAlarmRequestAsync(new AlarmRequest(), cancellationToken).ConfigureAwait(false);
        foreach (AlarmMember alarm in response.Alarms)
        {
            AlarmRequest deactivateRequest = new()
            {
                Action = AlarmRequest.Types.AlarmAction.Deactivate,
                MemberID = alarm.MemberID,
                Alarm = alarm.Alarm,
            };
            await SendAlarmRequestAsync(deactivateRequest, cancellationToken).ConfigureAwait(false);
        }
        return [.. response.Alarms.Select(alarm => $"{alarm.Alarm} of member {alarm.MemberID:x}")];
    }

    /// <summary>Writes a backup of one member in etcd's snapshot format, which <c>etcdutl snapshot restore</c> accepts.</summary>
    /// <param name="destination">The stream to write to. If the call throws, the stream's content is not a valid backup.</param>
    /// <param name="cancellationToken">Cancels the backup. The request timeout does not apply.</param>
    /// <returns>The size of the backup, in bytes.</returns>
    /// <exception cref="InvalidDataException">The backup's checksum does not match.</exception>
    public Task<long> BackupAsync(Stream destination, CancellationToken cancellationToken = default) =>
        BackupWithProgressAsync(destination, progress: null, cancellationToken);

    /// <inheritdoc cref="BackupAsync"/>
    /// <param name="destination">The stream to write to. If the call throws, the stream's content is not a valid backup.</param>
    /// <param name="progress">Receives the number of bytes transferred and the total size. May be null.</param>
    /// <param name="cancellationToken">Cancels the backup. The request timeout does not apply.</param>
    public async Task<long> BackupWithProgressAsync(Stream destination, Action<long, long>? progress, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(destination);
        EndpointConnection endpoint = await _callRunner.RunAsync(
            CallRetryKind.LocalRead, static attempt => Task.FromResult(attempt.Endpoint), cancellationToken)
            .ConfigureAwait(false);
        try
        {
            Metadata headers = (await _authenticator.GetHeadersEnsuringLoginAsync(endpoint, cancellationToken).ConfigureAwait(false))
                .LeaderOptionalMetadata;
            using IGrpcChannel channel = endpoint.OpenSeparateChannel();
            using AsyncServerStreamingCall<SnapshotResponse> call = new Etcd.Wire.Maintenance.MaintenanceClient(channel.Invoker)
                .Snapshot(new SnapshotRequest(), new CallOptions(headers, cancellationToken: cancellationToken));
            return await CopyAndVerifySnapshotAsync(call.ResponseStream, destination, progress, cancellationToken).ConfigureAwait(false);
        }
        catch (RpcException error)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw RetryingCallRunner.CreateException(endpoint, error, RpcErrorClassifier.Classify(error), mayHaveBeenApplied: false);
        }
    }

    // The last message is the SHA-256 of all earlier ones.
    private static async Task<long> CopyAndVerifySnapshotAsync(
        IAsyncStreamReader<SnapshotResponse> responseStream, Stream destination, Action<long, long>? progress, CancellationToken cancellationToken)
    {
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        ByteString lastChunk = ByteString.Empty;
        long bytesWritten = 0;
        while (await responseStream.MoveNext(cancellationToken).ConfigureAwait(false))
        {
            hash.AppendData(lastChunk.Span);
            lastChunk = responseStream.Current.Blob;
            bytesWritten += lastChunk.Length;
            await destination.WriteAsync(lastChunk.Memory, cancellationToken).ConfigureAwait(false);
            progress?.Invoke(bytesWritten, bytesWritten + (long)responseStream.Current.RemainingBytes);
        }
        return lastChunk.Length == ChecksumBytes && lastChunk.Span.SequenceEqual(hash.GetHashAndReset())
            ? bytesWritten
            : throw new InvalidDataException("The backup was damaged in transit: its checksum does not match. Take it again.");
    }

    private static ClusterMember ToClusterMember(Member member) => new()
    {
        Id = member.ID,
        Name = member.Name,
        PeerUrls = [.. member.PeerURLs],
        ClientUrls = [.. member.ClientURLs],
        IsLearner = member.IsLearner,
    };

    private async Task<EndPointStatus> QueryStatusAsync(EndpointConnection endpoint, bool retriesUntilTimeout, CancellationToken cancellationToken)
    {
        try
        {
            if (!retriesUntilTimeout)
                await endpoint.EnsureConnectedAsync(Timeout.InfiniteTimeSpan, cancellationToken).ConfigureAwait(false);
            StatusResponse status = await _callRunner.RunAsync(
                CallRetryKind.LocalRead, attempt =>
                    attempt.Endpoint.MaintenanceClient.StatusAsync(new StatusRequest(), attempt.Options).ResponseAsync,
                endpoint, cancellationToken).ConfigureAwait(false);
            return new EndPointStatus
            {
                EndPoint = endpoint.Address,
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
            return new EndPointStatus { EndPoint = endpoint.Address, Failure = failure };
        }
        catch (RpcException error)
        {
            cancellationToken.ThrowIfCancellationRequested();
            RaftKvException failure = RetryingCallRunner.CreateException(
                endpoint, error, RpcErrorClassifier.Classify(error), mayHaveBeenApplied: false);
            return new EndPointStatus { EndPoint = endpoint.Address, Failure = failure };
        }
    }

    private async Task<AlarmResponse> SendAlarmRequestAsync(AlarmRequest request, CancellationToken cancellationToken) => await _callRunner.RunAsync(
        CallRetryKind.RetryableWrite, attempt => attempt.Endpoint.MaintenanceClient.AlarmAsync(request, attempt.Options).ResponseAsync,
        cancellationToken)
        .ConfigureAwait(false);

    // Makes a call that etcd's API does not have.
    private async Task<T> CallRaftKvExtensionAsync<T>(
        CallRetryKind kind, Func<CallAttempt, Task<T>> call, string missingFeatureText, CancellationToken cancellationToken)
    {
        try
        {
            return await _callRunner.RunAsync(kind, call, cancellationToken).ConfigureAwait(false);
        }
        catch (RaftKvException e) when (e.InnerException is RpcException { StatusCode: StatusCode.Unimplemented })
        {
            string message = $"The server is etcd or an older release of RaftKv, so it {missingFeatureText}.";
            throw new RaftKvException(message, WriteOutcome.NotApplied, inner: e) { Error = RaftKvError.FormatNotSpoken };
        }
    }
}
