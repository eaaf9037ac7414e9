using Microsoft.Extensions.Logging;
using RaftKv.Etcd;
using RaftKv.Raft;

namespace RaftKv.Cli.Logs;

/// <summary>
/// The logger provider for the libraries. If a message mentions a member whose etcd ID is unknown, it and all later messages are queued until the ID
/// has been looked up. The lookup is asynchronous, because the store may be waiting for the thread that logs.
/// </summary>
internal sealed class LibraryLog(JsonLog log, TimeProvider time) : ILoggerProvider
{
    private const int WaitingMax = 1000;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(50);

    private readonly Lock _lock = new();

    // When the queue is full, the oldest messages are written with the IDs known so far.
    private readonly Queue<LibraryEvent> _waiting = [];
    private KeyValueStore? _store;
    private bool _isAsking;
    private DateTimeOffset _askedAt;

    /// <summary>Starts using a store to look up member IDs.</summary>
    public Task FollowAsync(KeyValueStore store)
    {
        Volatile.Write(ref _store, store);
        return LearnAsync();
    }

    /// <summary>Reads the etcd member IDs from the store.</summary>
    public async Task LearnAsync()
    {
        if (Volatile.Read(ref _store) is not { } store)
            return;
        DateTimeOffset now = time.GetUtcNow();
        try
        {
            foreach (EtcdMember member in await store.ListEtcdMembersAsync().ConfigureAwait(false))
                log.Numbers.Learn(member.Id);
        }
        catch (RaftKvException)
        {
            // The store has stopped or is being rebuilt, and logs that itself.
        }
        lock (_lock)
        {
            _askedAt = now;
            Write(static _ => false);
        }
    }

    public ILogger CreateLogger(string categoryName) => new Logger(this, categoryName);

    /// <summary>Writes the queued messages.</summary>
    public void Dispose()
    {
        lock (_lock)
            Write(static _ => true);
    }

    // The store logs compactions at debug level, but etcd logs them at info level. So the store's debug messages must reach LibraryEvent.
    private bool IsEnabled(string category, LogLevel level) =>
        log.IsEnabled(level == LogLevel.Debug && category == typeof(KeyValueStore).FullName && !log.IsEnabled(level) ? LogLevel.Information : level);

    private void Take(LogLevel level, string category, int id, string text, (string, object?)[] fields)
    {
        lock (_lock)
        {
            _waiting.Enqueue(new LibraryEvent(time.GetUtcNow(), level, category, id, text, fields));
            Write(_ => _waiting.Count > WaitingMax);
            if (_waiting.Count == 0 || _isAsking)
                return;
            _isAsking = true;
        }
        _ = Task.Run(AskAsync);
    }

    private async Task AskAsync()
    {
        using PeriodicTimer timer = new(LookInterval, time);
        do
        {
            await LearnAsync().ConfigureAwait(false);
            lock (_lock)
            {
                Write(first => (time.GetUtcNow() - first.Time).Duration() > Patience);
                _isAsking = _waiting.Count > 0;
                if (!_isAsking)
                    return;
            }
        }
        while (await timer.WaitForNextTickAsync().ConfigureAwait(false));
    }

    // Whether all IDs in a message are known. A membership change waits for one more lookup, because a new member is recorded only just before it is
    // added.
    private bool IsClear(LibraryEvent told) => told.Nodes.All(log.Numbers.Knows) && (!told.TellsMembers || _askedAt - told.Time >= LookInterval);

    private void Write(Func<LibraryEvent, bool> isDue)
    {
        while (_waiting.TryPeek(out LibraryEvent? first) && (IsClear(first) || isDue(first)))
        {
            foreach (NodeId node in first.Nodes)
                log.Numbers.Assume(node);
            _waiting.Dequeue().WriteTo(log);
        }
    }

    private sealed class Logger(LibraryLog library, string category) : ILogger
    {
        private const string Template = "{OriginalFormat}";
        private const string GrpcCalls = "Grpc.AspNetCore.Server.ServerCallHandler";

        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => library.IsEnabled(category, logLevel);

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            // gRPC logs an error when a client cancels while its request is being read. Under overload, that happens thousands of times.
            if (exception is IOException or OperationCanceledException && category == GrpcCalls)
                logLevel = LogLevel.Debug;
            if (!IsEnabled(logLevel))
                return;
            IEnumerable<(string, object?)> fields = (state as IReadOnlyList<KeyValuePair<string, object?>> ?? [])
                .Where(field => field.Key != Template).Select(field => (Name(field.Key), field.Value));
            if (exception is not null)
                fields = fields.Append(("error", exception.ToString()));
            library.Take(logLevel, category, eventId.Id, formatter(state, exception), [.. fields]);
        }

        // Converts a name to etcd's field style, such as expected-duration.
        private static string Name(string argument) => string.Concat(
            argument.Select((letter, at) => char.IsUpper(letter) ? (at == 0 ? "" : "-") + char.ToLowerInvariant(letter) : $"{letter}"));
    }
}
