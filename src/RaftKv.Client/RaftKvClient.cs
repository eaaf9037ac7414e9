using System.Runtime.CompilerServices;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using RaftKv.Client.Administration;
using RaftKv.Client.Calls;
using RaftKv.Client.Connections;
using RaftKv.Client.Messages;
using RaftKv.Client.Settings;
using RaftKv.Client.Telemetry;
using RaftKv.Client.Watching;
using RaftKv.Client.Writing;
using RaftKv.Coordination;
using RaftKv.Etcd.Wire;
using RaftKv.Leases;
using RaftKv.Node.Threads;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Client;

/// <summary>
/// A network client for a RaftKv or etcd cluster. It implements <see cref="IKeyValueStore"/>, so locks, elections and the other building blocks work
/// with it. Share one client across your application.
/// </summary>
/// <remarks>
/// A failed request is retried on other members until <see cref="RaftKvClientOptions.RequestTimeout"/>, and RaftKv servers apply each write only
/// once. With etcd and older RaftKv servers, a write is retried only if it was certainly not applied. Otherwise it fails with
/// <see cref="WriteOutcome.Unknown"/>. Watches resume automatically after a connection or a member fails.
/// </remarks>
public sealed class RaftKvClient : IKeyValueStore, IAsyncDisposable, IRemoteStore
{
    private static readonly TimeSpan DroppedValueWait = TimeSpan.FromSeconds(1);
    private static readonly WatchOptions WatchAll = new();
    private static readonly RangeOptions CountOnly = new() { CountOnly = true };

    private readonly CancellationTokenSource _stopping = new();
    private readonly TimeProvider _leaseTime;
    private readonly TimeSpan _requestTimeout;
    private readonly ClientMetrics _metrics;
    private readonly ConnectionSet _connections;
    private readonly ClientLogin _login;
    private readonly CallRunner _calls;
    private readonly ReadBatcher _reads;
    private readonly ClientWriter _writer;
    private readonly RemoteExpiringWrites _expiring;
    private readonly RemoteWatchHub _watches;
    private readonly CacheDeclarer _caches;
    private readonly WatchStartRevision _watchStart;
    private int _isClosed;

    /// <summary>Creates a client. It connects on the first request.</summary>
    /// <param name="options">The endpoints and other settings.</param>
    /// <exception cref="RaftKvException">The options are invalid. The message lists each error.</exception>
    public RaftKvClient(RaftKvClientOptions options)
        : this(options, channels: null, scheduler: null, metrics: null)
    {
    }

    /// <summary>Creates a client with a custom network, scheduler (or only a clock) or meter. Null selects the real one.</summary>
    internal RaftKvClient(RaftKvClientOptions options, ChannelFactory? channels, TimeProvider? scheduler, ClientMetrics? metrics)
    {
        ArgumentNullException.ThrowIfNull(options);
        RaftKvClientOptions read = ConnectionStringParser.Resolve(options);
        ILogger log = (ILogger?)read.LoggerFactory?.CreateLogger<RaftKvClient>() ?? NullLogger.Instance;
        TimeProvider time = scheduler ?? TimeProvider.System;
        _leaseTime = scheduler ?? Node.ContinuousClock.Instance;
        _connections = new ConnectionSet(read.Check(), read, channels ?? ((address, closed) => new HttpChannel(address, read, closed)), time, log);
        _requestTimeout = read.RequestTimeout;
        _metrics = metrics ?? new ClientMetrics();
        _login = new ClientLogin(read.User, read.Password, read.CertificateFile is not null, Scheduler.Of(time));
        _calls = new CallRunner(_connections, _login, read.RequestTimeout, time, _metrics, _stopping.Token);
        _reads = new ReadBatcher(_calls, time);
        _caches = new CacheDeclarer(_calls, time, log);
        _writer = new ClientWriter(_calls, read.RequestTimeout, read.AnswerBytesMax, time, _stopping.Token);
        _watches = new RemoteWatchHub(_connections, _login, read.WatchBufferBytes, _metrics, log, _stopping.Token);
        _watchStart = new WatchStartRevision(async range =>
            (await RangeAsync(KeyRange.Single(range.Start), CountOnly).ConfigureAwait(false)).Revision + 1);
        Leases = new RemoteLeases(_calls);
        _expiring = new RemoteExpiringWrites(_writer, new SharedLeases(Leases, _leaseTime) { CallTimeout = new(time, read.RequestTimeout) });
        Administration = new ClusterAdministration(_connections, _calls, _login);
    }

    /// <summary>Creates a client with the default options.</summary>
    /// <param name="endPoints">The members' addresses; see <see cref="RaftKvClientOptions.EndPoints"/>.</param>
    /// <exception cref="RaftKvException">An endpoint is not a valid address.</exception>
    public RaftKvClient(string endPoints)
        : this(new RaftKvClientOptions { EndPoints = endPoints })
    {
    }

    /// <inheritdoc/>
    public ILeases Leases { get; }

    /// <summary>Administers the cluster: members, users, alarms and backups.</summary>
    public ClusterAdministration Administration { get; }

    TimeProvider IRemoteStore.Time => _leaseTime;

    bool IRemoteStore.IsPlainEtcd => _writer.AreSessionsUnsupported;

    /// <inheritdoc/>
    public async ValueTask<PutResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options = null, CancellationToken cancellationToken = default)
    {
        PutRequest request = RequestMapper.Put(key, value, options);
        await _caches.BeforePutAsync(key, value, options, cancellationToken).ConfigureAwait(false);
        await _watchStart.WaitForLookupsAsync(cancellationToken).ConfigureAwait(false);
        PutResponse response = (await _expiring.PutAsync(request, options, cancellationToken).ConfigureAwait(false)).Put;
        return ResultMapper.Put(response, response.Header.Revision);
    }

    /// <inheritdoc/>
    public async ValueTask<KeyValue?> GetAsync(
        ReadOnlyMemory<byte> key, ReadOptions? options = null, CancellationToken cancellationToken = default)
    {
        RangeOptions rangeOptions = new() { Serializable = options?.Serializable ?? false, Revision = options?.Revision ?? 0 };
        RangeResult found = await RangeAsync(KeyRange.Single(key), rangeOptions, cancellationToken).ConfigureAwait(false);
        return found.Items is [var pair] ? pair : null;
    }

    /// <inheritdoc/>
    public async ValueTask<RangeResult> RangeAsync(
        KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default)
    {
        RangeRequest request = RequestMapper.Range(range, options);
        if (ReadBatcher.CanBatch(request))
        {
            RangeResponse response = await _reads.ReadAsync(request, cancellationToken).ConfigureAwait(false);
            return ResultMapper.Range(response, response.Header.Revision);
        }
        try
        {
            RangeResponse found = await _calls.RunAsync(
                request.Serializable ? CallKind.LocalRead : CallKind.Read,
                attempt => attempt.Endpoint.Keys.RangeAsync(request, attempt.Options).ResponseAsync, cancellationToken).ConfigureAwait(false);
            return ResultMapper.Range(found, found.Header.Revision);
        }
        catch (RpcException rejection)
        {
            throw await CreateRevisionErrorAsync(rejection, range, request.Revision, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    public async IAsyncEnumerable<KeyValue> EnumerateAsync(
        KeyRange range, RangeOptions? options = null, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        RangeOptions read = options ?? new RangeOptions();
        RequestChecks.CheckPages(read);
        long remaining = read.Limit == 0 ? long.MaxValue : read.Limit;
        long revision = read.Revision;
        for (KeyRange? rest = range; rest is not null && remaining > 0;)
        {
            RangeOptions page = new()
            {
                Limit = (int)Math.Min(remaining, read.PageSize),
                Revision = revision,
                Serializable = read.Serializable,
                KeysOnly = read.KeysOnly,
                ModRevisionMin = read.ModRevisionMin,
                ModRevisionMax = read.ModRevisionMax,
                CreateRevisionMin = read.CreateRevisionMin,
                CreateRevisionMax = read.CreateRevisionMax,
            };
            RangeResult found = await RangeAsync(rest, page, cancellationToken).ConfigureAwait(false);
            revision = revision <= 0 ? found.Revision : revision;
            remaining -= found.Items.Count;
            foreach (KeyValue pair in found.Items)
                yield return pair;
            rest = found.More ? RangeAfter(rest, found.Items[^1].Key) : null;
            cancellationToken.ThrowIfCancellationRequested();
        }
    }

    /// <inheritdoc/>
    public async ValueTask<long> CountAsync(KeyRange range, ReadOptions? options = null, CancellationToken cancellationToken = default)
    {
        RangeOptions count = new() { CountOnly = true, Serializable = options?.Serializable ?? false, Revision = options?.Revision ?? 0 };
        return (await RangeAsync(range, count, cancellationToken).ConfigureAwait(false)).Count;
    }

    /// <inheritdoc/>
    public async ValueTask<DeleteResult> DeleteAsync(
        KeyRange range, DeleteOptions? options = null, CancellationToken cancellationToken = default)
    {
        DeleteRangeRequest request = RequestMapper.Delete(range, options?.ReturnPrevious ?? false);
        await _watchStart.WaitForLookupsAsync(cancellationToken).ConfigureAwait(false);
        DeleteRangeResponse response =
            (await _writer.WriteAsync(new SessionWrite { DeleteRange = request }, cancellationToken).ConfigureAwait(false)).DeleteRange;
        return ResultMapper.Delete(response, response.Header.Revision);
    }

    /// <inheritdoc/>
    public async ValueTask<TransactionResult> TransactAsync(Transaction transaction, CancellationToken cancellationToken = default)
    {
        TxnRequest request = RequestMapper.Transact(transaction);
        if (transaction is { Compares: [var first, ..], Success.Count: 0, Failure.Count: 0 })
        {
            // etcd serves a transaction without operations from one member's local state. Adding a read makes it linearizable.
            RequestOp dummyRead = new() { RequestRange = RequestMapper.Range(KeyRange.Single(first.Keys.Start), CountOnly) };
            request.Success.Add(dummyRead);
            request.Failure.Add(dummyRead);
        }
        await _watchStart.WaitForLookupsAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            TxnResponse response = transaction.IsReadOnly
                ? await _calls.RunAsync(
                    CallKind.Read, attempt => attempt.Endpoint.Keys.TxnAsync(request, attempt.Options).ResponseAsync, cancellationToken)
                    .ConfigureAwait(false)
                : (await _expiring.TransactAsync(request, transaction, cancellationToken).ConfigureAwait(false)).Txn;
            if (transaction.Success.Count + transaction.Failure.Count == 0)
                response.Responses.Clear();
            return ResultMapper.Transact(response);
        }
        catch (RaftKvException failure) when (failure is { Outcome: WriteOutcome.Applied, InnerException: RpcException status }
            && status.Status.Detail != WriteStatuses.Changed && !TransactionWrites.AlwaysWrites(Operation.Nested(transaction)))
        {
            // Report an unknown outcome: the transaction has run, but it may have taken a branch that writes nothing.
            string message = $"{failure.Message.TrimEnd('.')}. The write may have happened.";
            throw new RaftKvException(message, WriteOutcome.Unknown, inner: status) { Error = failure.Error };
        }
        catch (RpcException rejection)
        {
            // The server does not report which read it rejected. Assume the newest for a future revision, and the oldest for a compacted one.
            IEnumerable<RangeOperation> reads = HistoricalReads(transaction).OrderBy(read => read.Revision);
            RangeOperation read = RpcErrors.IsFutureRevision(rejection) ? reads.Last() : reads.First();
            throw await CreateRevisionErrorAsync(rejection, read.Keys, read.Revision, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    /// <remarks>
    /// All watches share one stream. If it breaks, they resume on another member after the last delivered revision, and keep retrying without a
    /// timeout. The server decides how often <see cref="WatchOptions.ReportsProgress"/> reports; etcd's default is every ten minutes.
    /// </remarks>
    public IAsyncEnumerable<WatchBatch> WatchAsync(
        KeyRange range, WatchOptions? options = null, CancellationToken cancellationToken = default)
    {
        WatchOptions watch = options ?? WatchAll;
        RequestChecks.Check(range);
        RequestChecks.CheckBatchBytes(watch.BatchBytesMax);
        Task<long> from = watch.FromRevision == 0 ? _watchStart.NextAsync(range) : Task.FromResult(watch.FromRevision);
        return _watches.WatchAsync(range, watch, from, cancellationToken);
    }

    /// <inheritdoc/>
    public async ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default)
    {
        CompactionRequest request = new() { Revision = revision };
        bool wasRepeated = false;
        try
        {
            await _calls.RunAsync(
                CallKind.Repeatable,
                attempt =>
                {
                    wasRepeated = attempt.MayBeDuplicate;
                    return attempt.Endpoint.Keys.CompactAsync(request, attempt.Options).ResponseAsync;
                },
                cancellationToken).ConfigureAwait(false);
        }
        catch (RpcException error) when (wasRepeated && RpcErrors.IsCompacted(error))
        {
            // The previous attempt or another client has already compacted the revision.
        }
        catch (RpcException rejection)
        {
            throw await CreateRevisionErrorAsync(rejection, KeyRange.All, revision, cancellationToken, isCompacting: true).ConfigureAwait(false);
        }
    }

    /// <summary>Closes the client.</summary>
    /// <remarks>Requests then fail with <see cref="RaftKvError.Stopped"/>, watches with <see cref="ObjectDisposedException"/>.</remarks>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isClosed, 1) != 0)
            return;
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _watches.CloseAsync().ConfigureAwait(false);
        _connections.Dispose();
        _metrics.Dispose();
    }

    private static KeyRange RangeAfter(KeyRange range, ReadOnlyMemory<byte> lastKey)
    {
        byte[] next = [.. lastKey.Span, 0];
        return range.End is { } end ? KeyRange.Between(next, end) : KeyRange.From(next);
    }

    private static IEnumerable<RangeOperation> HistoricalReads(Transaction transaction) =>
        transaction.Success.Concat(transaction.Failure).SelectMany(operation => operation switch
        {
            RangeOperation { Revision: not 0 } read => [read],
            TransactionOperation nested => HistoricalReads(nested.Transaction),
            _ => [],
        });

    // Builds the exception with the available revisions, which etcd's error lacks. A watch reports the compacted revision, and a read the current
    // one.
    private async Task<Exception> CreateRevisionErrorAsync(
        RpcException rejection, KeyRange range, long revision, CancellationToken cancellationToken, bool isCompacting = false)
    {
        KeyRange key = KeyRange.Single(range.Start);
        if (RpcErrors.IsFutureRevision(rejection))
        {
            RangeResult current = await RangeAsync(key, CountOnly, cancellationToken).ConfigureAwait(false);
            return new FutureRevisionException(revision, current.Revision);
        }
        // The compacted revision itself can still be read, but not compacted again.
        WatchOptions watchOptions = new() { FromRevision = Math.Max(1, isCompacting ? revision - 1 : revision) };
        // The server must respond to a watch from a compacted revision. Any other watch may have nothing to report.
        bool isCompacted = await IsCompactedAsync(key, watchOptions.FromRevision, cancellationToken).ConfigureAwait(false);
        using CancellationTokenSource timeout = new(isCompacted ? _requestTimeout : DroppedValueWait, _connections.Time);
        using CancellationTokenSource linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            // If the watch delivers a batch, the history is intact, so a value was dropped. The change that replaced the value arrives immediately.
            await foreach (WatchBatch batch in WatchAsync(isCompacting || EtcdKeyRange.IsEmpty(range) ? key : range, watchOptions, linked.Token)
                .ConfigureAwait(false))
            {
                return isCompacting ? new CompactedException(revision, revision) : CompactedException.Dropped(revision, batch.Revision, key: null);
            }
        }
        catch (CompactedException compacted)
        {
            return new CompactedException(revision, compacted.CompactedRevision);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // The watch did not respond in time. The requested revision is a lower bound for the compacted revision.
        }
        return CompactedException.Dropped(revision, revision, key: null);
    }

    // A count reads no value, so only a compaction can fail it.
    private async Task<bool> IsCompactedAsync(KeyRange key, long revision, CancellationToken cancellationToken)
    {
        RangeRequest count = RequestMapper.Range(key, new RangeOptions { CountOnly = true, Revision = revision });
        try
        {
            await _calls.RunAsync(CallKind.Read, attempt => attempt.Endpoint.Keys.RangeAsync(count, attempt.Options).ResponseAsync, cancellationToken)
                .ConfigureAwait(false);
            return false;
        }
        catch (Exception error) when (error is RpcException or RaftKvException)
        {
            // The caller must get the refusal of its own request, not the failure of this one.
            return error is RpcException rejection && RpcErrors.IsCompacted(rejection);
        }
    }
}
