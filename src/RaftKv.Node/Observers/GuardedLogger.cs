using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace RaftKv;

/// <summary>An application's logger, whose exceptions are reported and not thrown. Every logger is wrapped where it enters the library.</summary>
internal class GuardedLogger : ILogger
{
    private readonly Func<ILogger?> _createInner;
    private ILogger? _inner;

    protected GuardedLogger(Func<ILogger?> createInner)
    {
        _createInner = createInner;
        // Create it now, because its factory may be disposed of before the first event.
        _ = GetOrCreateInner();
    }

    public static ILogger Create(ILoggerFactory? factory, string category) =>
        factory is null ? NullLogger.Instance : new GuardedLogger(() => factory.CreateLogger(category));

    public static ILogger Wrap(ILogger? logger) =>
        logger is null or NullLogger or GuardedLogger ? logger ?? NullLogger.Instance : new GuardedLogger(() => logger);

    public bool IsEnabled(LogLevel logLevel)
    {
        try
        {
            return GetOrCreateInner().IsEnabled(logLevel);
        }
        catch (Exception failure)
        {
            ObserverFailureReporter.Loggers.Report(failure);
            // The logger may have other providers, which still work.
            return true;
        }
    }

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        try
        {
            GetOrCreateInner().Log(logLevel, eventId, state, exception, formatter);
        }
        catch (Exception logFailure)
        {
            ObserverFailureReporter.Loggers.Report(logFailure);
        }
    }

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull
    {
        try
        {
            return GetOrCreateInner().BeginScope(state) is { } scope ? new GuardedScope(scope) : null;
        }
        catch (Exception failure)
        {
            ObserverFailureReporter.Loggers.Report(failure);
            return null;
        }
    }

    // A creation that has failed is repeated at the next event.
    private ILogger GetOrCreateInner()
    {
        try
        {
            _inner ??= _createInner() ?? NullLogger.Instance;
            return _inner;
        }
        catch (Exception failure)
        {
            ObserverFailureReporter.Loggers.Report(failure);
            return NullLogger.Instance;
        }
    }

    private sealed class GuardedScope(IDisposable scope) : IDisposable
    {
        public void Dispose() => ObserverFailureReporter.Loggers.Run(scope.Dispose);
    }
}

/// <summary>The application's registered logger for a category, guarded.</summary>
internal sealed class GuardedLogger<TCategory>(IServiceProvider services)
    : GuardedLogger(services.GetService<ILogger<TCategory>>), ILogger<TCategory>;
