using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace RaftKv.Tests.Support;

/// <summary>Keeps log lines.</summary>
internal sealed class LineLogger : ILogger, ILoggerFactory
{
    private readonly ConcurrentQueue<string> _lines = new();
    private readonly ConcurrentQueue<(int EventId, string Text)> _warnings = new();

    public IReadOnlyCollection<string> Lines => _lines;

    /// <summary>The lines at the level Warning or above.</summary>
    public IReadOnlyCollection<(int EventId, string Text)> Warnings => _warnings;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        string line = formatter(state, exception);
        if (logLevel >= LogLevel.Warning)
            _warnings.Enqueue((eventId.Id, line));
        _lines.Enqueue(line);
    }

    public void AddProvider(ILoggerProvider provider)
    {
    }

    public ILogger CreateLogger(string categoryName) => this;

    public void Dispose()
    {
    }
}
