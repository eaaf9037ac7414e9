using System.Net;
using System.Text.Json;
using RaftKv.Audit;
using RaftKv.Hosting.Work;
using RaftKv.Housekeeping;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Operations;
using RaftKv.Watch;

namespace RaftKv.Cli.Clusters;

/// <summary>Administers a member in another process through its peer port.</summary>
/// <remarks>
/// Each call uses its own connection and thread. A call throws <see cref="RaftKvException"/> if <see cref="OperatorAccess.Connect"/> fails or the
/// member reports an error. Writes are never retried.
/// </remarks>
/// <param name="address">The member's peer address.</param>
/// <param name="access">The credentials to present.</param>
internal sealed class MemberAdminClient(EndPoint address, OperatorAccess access)
{
    private static readonly TimeSpan StatusTimeout = TimeSpan.FromSeconds(5);

    // A member sends a message every two seconds.
    private static readonly TimeSpan WatchTimeout = TimeSpan.FromSeconds(20);

    // Longer than the members' own request timeout.
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromMinutes(2);

    /// <summary>The member's peer address.</summary>
    public EndPoint PeerAddress => address;

    /// <inheritdoc cref="StoreOperations.GetStatus"/>
    public async Task<MemberStatus> GetStatusAsync(CancellationToken cancellationToken) =>
        (await ReadAsync(new(OperatorRequest.Status), cancellationToken).ConfigureAwait(false)).Status!;

    /// <inheritdoc cref="StoreOperations.ChangeMembersAsync"/>
    public Task ChangeMembersAsync(MembershipOrder change, CancellationToken cancellationToken) =>
        SendWriteRequestAsync(new(OperatorRequest.ChangeMembers) { Order = change }, cancellationToken);

    /// <inheritdoc cref="StoreOperations.MoveLeaderAsync"/>
    public Task MoveLeaderAsync(long memberId, CancellationToken cancellationToken) =>
        SendWriteRequestAsync(new(OperatorRequest.MoveLeader) { Member = memberId }, cancellationToken);

    /// <inheritdoc cref="StoreOperations.DisarmAsync"/>
    public async Task<IReadOnlyList<AlarmKind>> DisarmAlarmsAsync(CancellationToken cancellationToken) =>
        (await SendWriteRequestAsync(new(OperatorRequest.DisarmAlarms), cancellationToken).ConfigureAwait(false)).Alarms!;

    /// <summary>Has the member collect facts about all members: <c>KeyValueStore.Diagnostics</c>.</summary>
    /// <param name="withHashes">Whether each member also hashes its store, which is slow.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public async Task<string> GetDiagnosticsJsonAsync(bool withHashes, CancellationToken cancellationToken) =>
        (await ReadAsync(new(OperatorRequest.Diagnose) { WithHashes = withHashes }, cancellationToken).ConfigureAwait(false)).Facts!;

    /// <inheritdoc cref="IClusterAdmin.WriteKeysAsync"/>
    public Task<OperatorResponse> WriteKeysAsync(OperatorRequest request, CancellationToken cancellationToken) =>
        request.Operation is OperatorRequest.ImportCompare or OperatorRequest.ImportProbe
            ? ReadAsync(request, cancellationToken)
            : SendWriteRequestAsync(request, cancellationToken);

    /// <summary>Delivers whole batches of changes, and an empty batch for each sign of life.</summary>
    public Task WatchAsync(KeyRange range, long fromRevision, Action<WatchBatch> onBatch, CancellationToken cancellationToken)
    {
        List<WatchEvent> events = [];
        void OnPage(OperatorResponse page)
        {
            events.AddRange((page.Pairs ?? []).Select(static pair => pair.ToWatchEvent()));
            if (page.WatchedRevision is not { } revision)
                return;
            onBatch(new WatchBatch { Revision = revision, Events = events });
            events = [];
        }
        OperatorRequest request = OperatorRequest.ForRange(OperatorRequest.Watch, range) with { Revision = fromRevision };
        return SendRequestAsync(request, WriteOutcome.NotApplied, OnPage, onChunk: null, cancellationToken);
    }

    /// <summary>Deletes every key of a range, at one revision.</summary>
    public async Task<DeleteResult> DeleteAsync(KeyRange range, CancellationToken cancellationToken)
    {
        OperatorResponse response = await SendWriteRequestAsync(
            OperatorRequest.ForRange(OperatorRequest.Delete, range), cancellationToken).ConfigureAwait(false);
        return new DeleteResult { Revision = response.Revision, Deleted = response.Count };
    }

    /// <summary>Counts the keys of a range.</summary>
    public async Task<long> CountAsync(KeyRange range, CancellationToken cancellationToken) =>
        (await ReadAsync(OperatorRequest.ForRange(OperatorRequest.Count, range), cancellationToken).ConfigureAwait(false)).Count;

    /// <summary>Reads a range of any size at one revision, in key order.</summary>
    /// <param name="range">The keys.</param>
    /// <param name="options">Only <c>Revision</c>, <c>Limit</c>, <c>Serializable</c> and <c>KeysOnly</c> are used.</param>
    /// <param name="onPair">Receives each pair. If it blocks for a minute, the member aborts the read.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task ReadAsync(KeyRange range, RangeOptions options, Action<KeyValue> onPair, CancellationToken cancellationToken)
    {
        OperatorRequest request = OperatorRequest.ForRange(OperatorRequest.Read, range) with
        {
            Revision = options.Revision,
            Limit = options.Limit,
            KeysOnly = options.KeysOnly,
            Serializable = options.Serializable,
        };
        void OnPage(OperatorResponse page)
        {
            foreach (KeyValueDto pair in page.Pairs!)
                onPair(pair.ToKeyValue());
        }
        return SendRequestAsync(request, WriteOutcome.NotApplied, OnPage, onChunk: null, cancellationToken);
    }

    /// <summary>Discards the history before a revision, on all members.</summary>
    public Task CompactAsync(long revision, CancellationToken cancellationToken) =>
        SendWriteRequestAsync(new(OperatorRequest.Compact) { Revision = revision }, cancellationToken);

    /// <inheritdoc cref="IClusterAdmin.StartErasureAsync"/>
    public async Task<string> StartErasureAsync(bool isForced, CancellationToken cancellationToken) =>
        (await SendWriteRequestAsync(new(OperatorRequest.Erase) { Force = isForced }, cancellationToken).ConfigureAwait(false)).Erasure!;

    /// <inheritdoc cref="IClusterAdmin.DismissFormerMembersAsync"/>
    public async Task<string> DismissFormerMembersAsync(long[] memberIds, CancellationToken cancellationToken) =>
        (await SendWriteRequestAsync(new(OperatorRequest.DismissFormerMembers) { Members = memberIds }, cancellationToken).ConfigureAwait(false))
            .Erasure!;

    /// <inheritdoc cref="IClusterAdmin.GetErasureStatusAsync"/>
    public async Task<string> GetErasureStatusAsync(CancellationToken cancellationToken) =>
        (await ReadAsync(new(OperatorRequest.ErasureStatus), cancellationToken).ConfigureAwait(false)).Erasure!;

    /// <summary>Downloads a backup, in the format of the member's <c>BackupAsync</c>.</summary>
    /// <param name="destination">The stream to write to. After an exception, its content is not a valid backup.</param>
    /// <param name="serializable">Whether to back up the member's local state. This works without a leader, but may be stale.</param>
    /// <param name="progress">Receives the number of bytes transferred and the total size, which is an estimate until the end.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public async Task<BackupResult> BackupAsync(
        Stream destination, bool serializable, Action<long, long> progress, CancellationToken cancellationToken)
    {
        (long bytesWritten, long totalBytes) = (0, 0);
        void OnChunk(ReadOnlyMemory<byte> chunk)
        {
            destination.Write(chunk.Span);
            bytesWritten += chunk.Length;
            progress(bytesWritten, Math.Max(totalBytes, bytesWritten + 1));
        }
        OperatorRequest request = new(OperatorRequest.Backup) { Serializable = serializable };
        OperatorResponse finalResponse =
            await SendRequestAsync(
                request, WriteOutcome.NotApplied, firstResponse => totalBytes = firstResponse.Count, OnChunk,
                cancellationToken).ConfigureAwait(false);
        progress(bytesWritten, bytesWritten);
        return new BackupResult { Revision = finalResponse.Revision, Bytes = bytesWritten };
    }

    /// <summary>Runs an operation on a replicated object, and writes the text that it returns.</summary>
    public Task RunObjectOperationAsync(OperatorRequest request, Stream destination, CancellationToken cancellationToken) => SendRequestAsync(
        request, request.Position is null ? WriteOutcome.NotApplied : WriteOutcome.Unknown, onPage: null, chunk => destination.Write(chunk.Span),
        cancellationToken);

    /// <inheritdoc cref="IClusterAdmin.RunJobOrQueueOperationAsync"/>
    public async Task<WorkResponse> RunJobOrQueueOperationAsync(OperatorRequest request, CancellationToken cancellationToken)
    {
        Task<OperatorResponse> responseTask =
            JobAndQueueAdminHandler.WriteOperations.Contains(request.Operation)
                ? SendWriteRequestAsync(request, cancellationToken)
                : ReadAsync(request, cancellationToken);
        return JsonSerializer.Deserialize((await responseTask.ConfigureAwait(false)).Work!, WorkJson.Default.WorkResponse)!;
    }

    private Task<OperatorResponse> ReadAsync(OperatorRequest request, CancellationToken cancellationToken) =>
        SendRequestAsync(request, WriteOutcome.NotApplied, onPage: null, onChunk: null, cancellationToken);

    private Task<OperatorResponse> SendWriteRequestAsync(OperatorRequest request, CancellationToken cancellationToken) =>
        SendRequestAsync(request, WriteOutcome.Unknown, onPage: null, onChunk: null, cancellationToken);

    private Task<OperatorResponse> SendRequestAsync(
        OperatorRequest request, WriteOutcome outcomeIfDisconnected, Action<OperatorResponse>? onPage, Action<ReadOnlyMemory<byte>>? onChunk,
        CancellationToken cancellationToken)
    {
        request = request with { Account = AuditEntry.ProcessOsAccount };
        return Task.Factory.StartNew(SendAndReadResponses, cancellationToken, TaskCreationOptions.LongRunning, TaskScheduler.Default);

        OperatorResponse SendAndReadResponses()
        {
            TimeSpan timeout = request.Operation switch
            {
                OperatorRequest.Status => StatusTimeout,
                OperatorRequest.Watch => WatchTimeout,
                _ => RequestTimeout,
            };
            using IOperatorConnection connection = access.Connect(address, timeout, cancellationToken);
            byte[] message = Exchange(connection, JsonSerializer.SerializeToUtf8Bytes(request, OperatorJsonContext.Default.OperatorRequest));
            for (; ; message = Exchange(connection, null))
            {
                if (message is [OperatorResponse.ChunkMarker, ..])
                {
                    onChunk?.Invoke(message.AsMemory(1));
                    continue;
                }
                OperatorResponse response = JsonSerializer.Deserialize(message, OperatorJsonContext.Default.OperatorResponse)!;
                if (response.Failure is { } failure)
                    throw new RaftKvException(failure.Message, failure.Outcome) { Error = failure.Error };
                if (!response.More)
                    return response;
                onPage?.Invoke(response);
            }
        }

        // Kept separate from the callbacks, so that their IOExceptions are not reported as a broken connection.
        byte[] Exchange(IOperatorConnection connection, byte[]? requestBytes)
        {
            try
            {
                if (requestBytes is not null)
                    connection.Send(requestBytes);
                return connection.Receive();
            }
            catch (IOException error)
            {
                cancellationToken.ThrowIfCancellationRequested();
                string message = $"The connection to the member at {connection.Remote} broke: {error.Message.TrimEnd('.')}.";
                throw new RaftKvException(message, outcomeIfDisconnected, null, error) { Error = RaftKvError.Timeout };
            }
        }
    }
}
