using System.Runtime.CompilerServices;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using RaftKv.Calls;
using RaftKv.Client.Administration;
using RaftKv.Client.Calls;
using RaftKv.Client.Connections;
using RaftKv.Client.Messages;
using RaftKv.Client.Settings;
using RaftKv.Client.Telemetry;
using RaftKv.Client.Watching;
using RaftKv.Client.Writing;
using RaftKv.Etcd.Wire;
using RaftKv.Leases;
using RaftKv.Node.Limits;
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
public sealed class RaftKvClient : IKeyValueStore, IAsyncDisposable, IStoreContextSource
{
    private static readonly TimeSpan HistoryProbeTimeout = TimeSpan.FromSeconds(1);
    private static readonly WatchOptions DefaultWatchOptions = new();
    private static readonly RangeOptions CountOnlyOptions = new() { CountOnly = true };

    private readonly CancellationTokenSource _clientClosedSource = new();
    private readonly TimeProvider _leaseClock;
    private readonly TimeSpan _requestTimeout;
    private readonly int _pageBytesMax;
    private readonly ILogger _logger;
    private readonly ClientMetrics _metrics;
    private readonly EndpointBalancer _balancer;
    private readonly ClientAuthenticator _authenticator;
    private readonly RetryingCallRunner _callRunner;
    private readonly ClientAdmission _admission;
    private readonly ReadBatcher _readBatcher;
    private readonly ClientWriter _writer;
    private readonly LeaseBackedTtlWriter _ttlWriter;
    private readonly RemoteWatchHub _watchHub;
    private readonly CachePrefixDeclarer _cachePrefixDeclarer;
    private readonly WatchStartRevisionResolver _watchStartResolver;
    private readonly LeaderLossMonitor _leaderLossMonitor;
    private readonly StoreContext _context;
    private int _isClosed;

    /// <summary>Creates a client. It connects on the first request.</summary>
    /// <param name="options">The endpoints and other settings.</param>
    /// <exception cref="RaftKvException">The options are invalid. The message lists each error.</exception>
    public RaftKvClient(RaftKvClientOptions options)
        : this(options, channelFactory: null, scheduler: null, metrics: null)
    {
    }

    /// <summary>Creates a client with a custom network, scheduler (or only a clock) or meter. Null selects the real one.</summary>
    internal RaftKvClient(RaftKvClientOptions options, ChannelFactory? channelFactory, TimeProvider? scheduler, ClientMetrics? metrics)
    {
        ArgumentNullException.ThrowIfNull(options);
        RaftKvClientOptions resolvedOptions = ConnectionStringParser.ExpandConnectionString(options);
        ILogger log = _logger = GuardedLogger.Create(resolvedOptions.LoggerFactory, typeof(RaftKvClient).FullName!);
        TimeProvider time = scheduler ?? TimeProvider.System;
        _leaseClock = scheduler ?? Node.ContinuousClock.Instance;
        _balancer = new EndpointBalancer(
            resolvedOptions.ValidateAndGetAddresses(), resolvedOptions,
            channelFactory ?? ((address, onClosed) => new HttpGrpcChannel(address, resolvedOptions, onClosed)), time, log);
        _requestTimeout = resolvedOptions.RequestTimeout;
        _pageBytesMax = Math.Min(resolvedOptions.AnswerBytesMax, IGrpcChannel.PageBytesMax);
        _metrics = metrics ?? new ClientMetrics();
        _authenticator = new ClientAuthenticator(resolvedOptions.User, resolvedOptions.Password, resolvedOptions.CertificateFile is not null, time);
        _callRunner = new RetryingCallRunner(_balancer, _authenticator, resolvedOptions.RequestTimeout, time, _metrics, _clientClosedSource.Token);
        _metrics.Overload = new OverloadReporter(log, time, static () => "The client", _metrics.RecordRefusedWrite);
        _admission = new ClientAdmission(new CallTimeout(time, _requestTimeout, _callRunner.Outages.FindOutage), _metrics.Overload);
        _readBatcher = new ReadBatcher(_callRunner, time);
        _cachePrefixDeclarer = new CachePrefixDeclarer(_callRunner, time, log);
        _writer = new ClientWriter(_callRunner, _admission, _requestTimeout, resolvedOptions.AnswerBytesMax, time, _clientClosedSource.Token);
        _watchHub = new RemoteWatchHub(_balancer, _authenticator, resolvedOptions.WatchBufferBytes, _metrics, log, _clientClosedSource.Token);
        _watchStartResolver = new WatchStartRevisionResolver(async range =>
            (await RangeAsync(KeyRange.Single(range.Start), CountOnlyOptions).ConfigureAwait(false)).Revision + 1);
        _leaderLossMonitor = new LeaderLossMonitor(new CallTimeout(time, _requestTimeout), (key, readOptions) => RangeAsync(key, readOptions));
        Leases = new RemoteLeaseClient(_callRunner, _admission);
        _ttlWriter = new LeaseBackedTtlWriter(_writer, new SharedLeasePool(Leases, _leaseClock) { Queues = _admission.Queues });
        Administration = new ClusterAdministration(_balancer, _callRunner, _authenticator);
        _context = new ClientContext(this);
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

    StoreContext IStoreContextSource.Context => _context;

    /// <inheritdoc/>
    public async ValueTask<PutResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, PutOptions? options = null, CancellationToken cancellationToken = default)
    {
        PutRequest request = EtcdRequestMapper.ToPutRequest(key, value, options);
        await _watchStartResolver.WaitForLookupsAsync(cancellationToken).ConfigureAwait(false);
        ValueTask<SessionResult> writeTask = _cachePrefixDeclarer.NeedsDeclaration(request, options)
            ? DeclarePrefixAndPutAsync(request, options, cancellationToken)
            : _ttlWriter.PutAsync(request, options, cancellationToken);
        PutResponse response = (await writeTask.ConfigureAwait(false)).Put;
        return EtcdResponseMapper.ToPutResult(response, response.Header.Revision);
    }

    /// <inheritdoc/>
    public async ValueTask<KeyValue?> GetAsync(
        ReadOnlyMemory<byte> key, ReadOptions? options = null, CancellationToken cancellationToken = default)
    {
        RangeOptions rangeOptions = new() { Serializable = options?.Serializable ?? false, Revision = options?.Revision ?? 0 };
        RangeResult rangeResult = await RangeAsync(KeyRange.Single(key), rangeOptions, cancellationToken).ConfigureAwait(false);
        return rangeResult.Items is [var pair] ? pair : null;
    }

    /// <inheritdoc/>
    public ValueTask<RangeResult> RangeAsync(KeyRange range, RangeOptions? options = null, CancellationToken cancellationToken = default) =>
        ReadRangeAsync(range, options, isPage: false, cancellationToken);

    /// <inheritdoc/>
    public async IAsyncEnumerable<KeyValue> EnumerateAsync(
        KeyRange range, RangeOptions? options = null, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        RangeOptions resolvedOptions = options ?? new RangeOptions();
        ClientRequestValidator.CheckPagingOptions(resolvedOptions);
        long remainingCount = resolvedOptions.Limit == 0 ? long.MaxValue : resolvedOptions.Limit;
        long revision = resolvedOptions.Revision;
        PageSizer pageSizer = new(resolvedOptions.PageSize, _pageBytesMax);
        for (KeyRange? remainingRange = range; remainingRange is not null && remainingCount > 0;)
        {
            RangeOptions pageOptions = new()
            {
                Limit = (int)Math.Min(remainingCount, pageSizer.Keys),
                Revision = revision,
                Serializable = resolvedOptions.Serializable,
                KeysOnly = resolvedOptions.KeysOnly,
                ModRevisionMin = resolvedOptions.ModRevisionMin,
                ModRevisionMax = resolvedOptions.ModRevisionMax,
                CreateRevisionMin = resolvedOptions.CreateRevisionMin,
                CreateRevisionMax = resolvedOptions.CreateRevisionMax,
            };
            RangeResult rangeResult;
            try
            {
                rangeResult =
                    await ReadRangeAsync(remainingRange, pageOptions, isPage: pageOptions.Limit > 1, cancellationToken).ConfigureAwait(false);
            }
            catch (RaftKvException failure) when (failure.Error == RaftKvError.AnswerTooLarge && pageOptions.Limit > 1)
            {
                pageSizer.RecordTooLarge(pageOptions.Limit);
                continue;
            }
            pageSizer.RecordPage(rangeResult.Items);
            revision = revision <= 0 ? rangeResult.Revision : revision;
            remainingCount -= rangeResult.Items.Count;
            foreach (KeyValue pair in rangeResult.Items)
                yield return pair;
            remainingRange = rangeResult.More ? remainingRange.RemainderAfter(rangeResult.Items[^1].Key) : null;
            cancellationToken.ThrowIfCancellationRequested();
        }
    }

    /// <inheritdoc/>
    public async ValueTask<long> CountAsync(KeyRange range, ReadOptions? options = null, CancellationToken cancellationToken = default)
    {
        if (StoreRoute.TryRecord(this, range))
            return 0;
        RangeOptions countOptions = new() { CountOnly = true, Serializable = options?.Serializable ?? false, Revision = options?.Revision ?? 0 };
        return (await RangeAsync(range, countOptions, cancellationToken).ConfigureAwait(false)).Count;
    }

    /// <inheritdoc/>
    public async ValueTask<DeleteResult> DeleteAsync(
        KeyRange range, DeleteOptions? options = null, CancellationToken cancellationToken = default)
    {
        DeleteRangeRequest request = EtcdRequestMapper.ToDeleteRequest(range, options?.ReturnPrevious ?? false);
        await _watchStartResolver.WaitForLookupsAsync(cancellationToken).ConfigureAwait(false);
        DeleteRangeResponse response =
            (await _writer.WriteAsync(new SessionWrite { DeleteRange = request }, cancellationToken).ConfigureAwait(false)).DeleteRange;
        return EtcdResponseMapper.ToDeleteResult(response, response.Header.Revision);
    }

    /// <inheritdoc/>
    public async ValueTask<TransactionResult> TransactAsync(Transaction transaction, CancellationToken cancellationToken = default)
    {
        if (SpecialTransactionSender.Applies(transaction))
            return await SpecialTransactionSender.SendAsync(this, transaction, cancellationToken).ConfigureAwait(false);
        TxnRequest request = EtcdRequestMapper.ToTxnRequest(transaction);
        if (transaction is { Compares: [var firstCompare, ..], Success.Count: 0, Failure.Count: 0 })
        {
            // etcd serves a transaction without operations from one member's local state. Adding a read makes it linearizable.
            RequestOp dummyRead = new()
            {
                RequestRange = EtcdRequestMapper.ToRangeRequest(KeyRange.Single(firstCompare.Keys.Start), CountOnlyOptions),
            };
            request.Success.Add(dummyRead);
            request.Failure.Add(dummyRead);
        }
        await _watchStartResolver.WaitForLookupsAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            TxnResponse response = transaction.IsReadOnly
                ? await _callRunner.RunAsync(
                    CallRetryKind.Read, attempt => attempt.Endpoint.KvClient.TxnAsync(request, attempt.Options).ResponseAsync, cancellationToken)
                    .ConfigureAwait(false)
                : (await _ttlWriter.TransactAsync(request, transaction, cancellationToken).ConfigureAwait(false)).Txn;
            if (transaction.Success.Count + transaction.Failure.Count == 0)
                response.Responses.Clear();
            return EtcdResponseMapper.ToTransactionResult(response);
        }
        catch (RaftKvException failure) when (failure is { Outcome: WriteOutcome.Applied, InnerException: RpcException rpcError }
            && rpcError.Status.Detail != WriteStatusMessages.ResponseLostStoreChanged
            && !TransactionWriteAnalyzer.AlwaysWrites(Operation.Nested(transaction)))
        {
            // Report an unknown outcome: the transaction has run, but it may have taken a branch that writes nothing.
            string message = $"{failure.Message.TrimEnd('.')}. The write may have happened.";
            throw new RaftKvException(message, WriteOutcome.Unknown, inner: rpcError) { Error = failure.Error };
        }
        catch (RpcException rejection)
        {
            // The server does not report which read it rejected. Assume the newest for a future revision, and the oldest for a compacted one.
            IEnumerable<RangeOperation> reads = ReadsAtExplicitRevision(transaction).OrderBy(historicalRead => historicalRead.Revision);
            RangeOperation historicalRead = RpcErrorClassifier.IsFutureRevision(rejection) ? reads.Last() : reads.First();
            throw await CreateRevisionErrorAsync(rejection, historicalRead.Keys, historicalRead.Revision, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    /// <remarks>
    /// All watches share one stream. If it breaks, they resume on another member after the last delivered revision, and keep retrying without a
    /// timeout, unless <see cref="WatchOptions.RequiresLeader"/> is set. The server decides how often <see cref="WatchOptions.ReportsProgress"/>
    /// reports; etcd's default is every ten minutes.
    /// </remarks>
    public IAsyncEnumerable<WatchBatch> WatchAsync(
        KeyRange range, WatchOptions? options = null, CancellationToken cancellationToken = default)
    {
        WatchOptions watchOptions = options ?? DefaultWatchOptions;
        ClientRequestValidator.Check(range);
        ClientRequestValidator.CheckBatchBytes(watchOptions.BatchBytesMax);
        Task<long> startRevisionTask = watchOptions.FromRevision == 0
            ? _watchStartResolver.GetNextRevisionAsync(range)
            : Task.FromResult(watchOptions.FromRevision);
        IAsyncEnumerable<WatchBatch> batches = _watchHub.WatchAsync(range, watchOptions, startRevisionTask, cancellationToken);
        return watchOptions.RequiresLeader ? _leaderLossMonitor.GuardAsync(batches, range, cancellationToken) : batches;
    }

    /// <inheritdoc/>
    public async ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default)
    {
        CompactionRequest request = new() { Revision = revision };
        try
        {
            using AdmittedCall call = await _admission.AdmitWriteAsync(0, canGrowStore: false, keys: default, cancellationToken).InPlace();
            await _callRunner.RunAsync(
                CallRetryKind.RetryableWrite, attempt => call.SendAsync(attempt.Endpoint.KvClient.CompactAsync, request, attempt), call)
                .ConfigureAwait(false);
        }
        catch (RpcException error) when (RpcErrorClassifier.IsCompacted(error))
        {
            // A history limit, a previous attempt or another client has already compacted the revision.
        }
        catch (RpcException rejection)
        {
            throw await CreateRevisionErrorAsync(rejection, KeyRange.All, revision, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Closes the client.</summary>
    /// <remarks>Requests then fail with <see cref="RaftKvError.Stopped"/>, watches with <see cref="ObjectDisposedException"/>.</remarks>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isClosed, 1) != 0)
            return;
        await _clientClosedSource.CancelAsync().ConfigureAwait(false);
        _admission.Stop();
        await _watchHub.CloseAsync().ConfigureAwait(false);
        _balancer.Dispose();
        _metrics.Dispose();
    }

    private static IEnumerable<RangeOperation> ReadsAtExplicitRevision(Transaction transaction) =>
        transaction.Success.Concat(transaction.Failure).SelectMany(operation => operation switch
        {
            RangeOperation { Revision: not 0 } historicalRead => [historicalRead],
            TransactionOperation nested => ReadsAtExplicitRevision(nested.Transaction),
            _ => [],
        });

    private async ValueTask<RangeResult> ReadRangeAsync(KeyRange range, RangeOptions? options, bool isPage, CancellationToken cancellationToken)
    {
        RangeRequest request = EtcdRequestMapper.ToRangeRequest(range, options);
        if (ReadBatcher.CanBatch(request))
        {
            RangeResponse response = await _readBatcher.ReadAsync(request, cancellationToken).ConfigureAwait(false);
            return EtcdResponseMapper.ToRangeResult(response, response.Header.Revision);
        }
        try
        {
            RangeResponse rangeResponse = await _callRunner.RunAsync(
                request.Serializable ? CallRetryKind.LocalRead : CallRetryKind.Read,
                attempt => (isPage ? attempt.Endpoint.PageClient : attempt.Endpoint.KvClient).RangeAsync(request, attempt.Options).ResponseAsync,
                cancellationToken).ConfigureAwait(false);
            return EtcdResponseMapper.ToRangeResult(rangeResponse, rangeResponse.Header.Revision);
        }
        catch (RpcException rejection)
        {
            throw await CreateRevisionErrorAsync(rejection, range, request.Revision, cancellationToken).ConfigureAwait(false);
        }
    }

    private async ValueTask<SessionResult> DeclarePrefixAndPutAsync(PutRequest request, PutOptions? options, CancellationToken cancellationToken)
    {
        AmbientContext.ResumeFlow();
        using AdmittedCall call =
            await _admission.AdmitWriteAsync(request.CalculateSize(), canGrowStore: true, RequestKeyLister.Of(request), cancellationToken).InPlace();
        call.Ticket.ShareWithLaterSteps();
        await _cachePrefixDeclarer.DeclarePrefixIfNeededAsync(request, options, call).ConfigureAwait(false);
        return await _ttlWriter.PutAsync(request, options, cancellationToken).ConfigureAwait(false);
    }

    // Builds the exception with the available revisions, which etcd's error lacks. A watch reports the compacted revision, and a read the current
    // one.
    private async Task<Exception> CreateRevisionErrorAsync(
        RpcException rejection, KeyRange range, long revision, CancellationToken cancellationToken)
    {
        KeyRange firstKeyOnly = KeyRange.Single(range.Start);
        if (RpcErrorClassifier.IsFutureRevision(rejection))
        {
            RangeResult currentResult = await RangeAsync(firstKeyOnly, CountOnlyOptions, cancellationToken).ConfigureAwait(false);
            return new FutureRevisionException(revision, currentResult.Revision);
        }
        WatchOptions watchOptions = new() { FromRevision = Math.Max(1, revision) };
        // The server must respond to a watch from a compacted revision. Any other watch may have nothing to report.
        bool isCompacted = await IsCompactedAsync(firstKeyOnly, watchOptions.FromRevision, cancellationToken).ConfigureAwait(false);
        using CancellationTokenSource timeout = new(isCompacted ? _requestTimeout : HistoryProbeTimeout, _balancer.TimeProvider);
        using CancellationTokenSource linkedSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            // If the watch delivers a batch, the history is intact, so a value was dropped. The change that replaced the value arrives immediately.
            await foreach (WatchBatch batch in WatchAsync(EtcdKeyRange.IsEmpty(range) ? firstKeyOnly : range, watchOptions, linkedSource.Token)
                .ConfigureAwait(false))
            {
                return CompactedException.ForDroppedValue(revision, batch.Revision, key: null);
            }
        }
        catch (CompactedException compactedError)
        {
            return new CompactedException(revision, compactedError.CompactedRevision);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // The watch did not respond in time. The requested revision is a lower bound for the compacted revision.
        }
        return CompactedException.ForDroppedValue(revision, revision, key: null);
    }

    // A count reads no value, so only a compaction can fail it.
    private async Task<bool> IsCompactedAsync(KeyRange singleKeyRange, long revision, CancellationToken cancellationToken)
    {
        RangeRequest countRequest = EtcdRequestMapper.ToRangeRequest(singleKeyRange, new RangeOptions { CountOnly = true, Revision = revision });
        try
        {
            await _callRunner.RunAsync(
                CallRetryKind.Read, attempt => attempt.Endpoint.KvClient.RangeAsync(countRequest, attempt.Options).ResponseAsync, cancellationToken)
                .ConfigureAwait(false);
            return false;
        }
        catch (Exception error) when (error is RpcException or RaftKvException)
        {
            // The caller must get the refusal of its own request, not the failure of this one.
            return error is RpcException rejection && RpcErrorClassifier.IsCompacted(rejection);
        }
    }

    private sealed class ClientContext(RaftKvClient client) : StoreContext(client)
    {
        public override bool IsClient => true;

        public override bool IsPlainEtcd => client._writer.AreSessionsUnsupported;

        public override bool MayBeClosed => Volatile.Read(ref client._isClosed) != 0;

        public override TimeProvider Clock => client._leaseClock;

        public override ILogger Logger => client._logger;

        // The server reports it whenever the client opens a session for its writes.
        public override RestoreRecord LastKnownRestore => client._writer.LastKnownRestore;

        protected override WriteQueues OriginWriteQueues => client._admission.Queues;

        protected override LeaderLossMonitor LeaderLossMonitor => client._leaderLossMonitor;

        public override ValueTask<RestoreRecord> ReadRestoreAsync(CancellationToken cancellationToken) =>
            IsPlainEtcd ? default : RestoreRecordReader.ReadAsync(client._callRunner, cancellationToken);

        public override ValueTask<HistoryId> ReadHistoryIdAsync(CancellationToken cancellationToken) =>
            RestoreRecordReader.ReadHistoryIdAsync(client._callRunner, cancellationToken);
    }
}
