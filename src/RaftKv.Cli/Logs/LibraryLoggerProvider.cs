using Microsoft.Extensions.Logging;
using RaftKv.Etcd;
using RaftKv.Raft;

namespace RaftKv.Cli.Logs;

/// <summary>
/// The logger provider for the libraries. If a message mentions a member whose etcd ID is unknown, it and all later messages are queued until the ID
/// has been looked up. The lookup is asynchronous, because the store may be waiting for the thread that logs.
/// </summary>
internal sealed class LibraryLoggerProvider(JsonLogger log, TimeProvider time) : ILoggerProvider
{
    private const int QueuedEventsMax = 1000;

    private static readonly TimeSpan MemberIdLookupTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan MemberIdLookupInterval = TimeSpan.FromMilliseconds(50);

    private readonly Lock _lock = new();

    // When the queue is full, the oldest messages are written with the IDs known so far.
    private readonly Queue<LibraryLogEvent> _eventsAwaitingMemberIds = [];
    private KeyValueStore? _store;
    private bool _isLookingUpMemberIds;
    private DateTimeOffset _lastMemberIdLookupAt;

    /// <summary>Starts using a store to look up member IDs.</summary>
    public Task UseStoreForMemberIdsAsync(KeyValueStore store)
    {
        Volatile.Write(ref _store, store);
        return LoadMemberIdsAsync();
    }

    /// <summary>Reads the etcd member IDs from the store.</summary>
    public async Task LoadMemberIdsAsync()
    {
        if (Volatile.Read(ref _store) is not { } store)
            return;
        DateTimeOffset now = time.GetUtcNow();
        try
        {
            foreach (EtcdMember member in await store.ListEtcdMembersAsync().ConfigureAwait(false))
                log.MemberIdRewriter.Register(member.Id);
        }
        catch (RaftKvException)
        {
            // The store has stopped or is being rebuilt, and logs that itself.
        }
        lock (_lock)
        {
            _lastMemberIdLookupAt = now;
            FlushQueue(static _ => false);
        }
    }

    public ILogger CreateLogger(string categoryName) => new Logger(this, categoryName);

    /// <summary>Writes the queued messages.</summary>
    public void Dispose()
    {
        lock (_lock)
            FlushQueue(static _ => true);
    }

    // The store logs compactions at debug level, but etcd logs them at info level. So the store's debug messages must reach LibraryLogEvent.
    private bool IsEnabled(string category, LogLevel level) =>
        log.IsEnabled(level == LogLevel.Debug && category == typeof(KeyValueStore).FullName && !log.IsEnabled(level) ? LogLevel.Information : level);

    private void Enqueue(LogLevel level, string category, int eventId, string text, (string, object?)[] fields)
    {
        lock (_lock)
        {
            _eventsAwaitingMemberIds.Enqueue(new LibraryLogEvent(time.GetUtcNow(), level, category, eventId, text, fields));
            FlushQueue(_ => _eventsAwaitingMemberIds.Count > QueuedEventsMax);
            if (_eventsAwaitingMemberIds.Count == 0 || _isLookingUpMemberIds)
                return;
            _isLookingUpMemberIds = true;
        }
        _ = Task.Run(MemberIdLookupLoopAsync);
    }

    private async Task MemberIdLookupLoopAsync()
    {
        using PeriodicTimer timer = new(MemberIdLookupInterval, time);
        do
        {
            await LoadMemberIdsAsync().ConfigureAwait(false);
            lock (_lock)
            {
                FlushQueue(oldestEvent => (time.GetUtcNow() - oldestEvent.Time).Duration() > MemberIdLookupTimeout);
                _isLookingUpMemberIds = _eventsAwaitingMemberIds.Count > 0;
                if (!_isLookingUpMemberIds)
                    return;
            }
        }
        while (await timer.WaitForNextTickAsync().ConfigureAwait(false));
    }

    // Whether all IDs in a message are known. A membership change waits for one more lookup, because a new member is recorded only just before it is
    // added.
    private bool AreMemberIdsKnown(LibraryLogEvent logEvent) =>
        logEvent.NodeIdsInFields.All(log.MemberIdRewriter.HasEtcdId)
            && (!logEvent.MayMentionNewMembers || _lastMemberIdLookupAt - logEvent.Time >= MemberIdLookupInterval);

    private void FlushQueue(Func<LibraryLogEvent, bool> mustWriteNow)
    {
        while (_eventsAwaitingMemberIds.TryPeek(out LibraryLogEvent? oldestEvent) && (AreMemberIdsKnown(oldestEvent) || mustWriteNow(oldestEvent)))
        {
            foreach (NodeId node in oldestEvent.NodeIdsInFields)
                log.MemberIdRewriter.UseNodeIdAsFallback(node);
            _eventsAwaitingMemberIds.Dequeue().WriteTo(log);
        }
    }

    private sealed class Logger(LibraryLoggerProvider provider, string category) : ILogger
    {
        private const string MessageTemplateKey = "{OriginalFormat}";
        private const string GrpcCallCategory = "Grpc.AspNetCore.Server.ServerCallHandler";

        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => provider.IsEnabled(category, logLevel);

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            // gRPC logs an error when a client cancels while its request is being read. Under overload, that happens thousands of times.
            if (exception is IOException or OperationCanceledException && category == GrpcCallCategory)
                logLevel = LogLevel.Debug;
            if (!IsEnabled(logLevel))
                return;
            IEnumerable<(string, object?)> fields = (state as IReadOnlyList<KeyValuePair<string, object?>> ?? [])
                .Where(field => field.Key != MessageTemplateKey).Select(field => (ToKebabCase(field.Key), field.Value));
            if (exception is not null)
                fields = fields.Append(("error", exception.ToString()));
            provider.Enqueue(logLevel, category, eventId.Id, formatter(state, exception), [.. fields]);
        }

        // Converts a name to etcd's field style, such as expected-duration.
        private static string ToKebabCase(string argument) => string.Concat(
            argument.Select((letter, index) => char.IsUpper(letter) ? (index == 0 ? "" : "-") + char.ToLowerInvariant(letter) : $"{letter}"));
    }
}
