using System.Reflection;

namespace RaftKv.Hosting.Settings;

/// <summary>The exceptions that were thrown while options were created once.</summary>
internal sealed class BindingAttempt
{
    private readonly OrderedDictionary<Exception, string?> _lastReadNameByException = new(ReferenceEqualityComparer.Instance);

    /// <summary>The exception that ended the attempt, or null if the options were created.</summary>
    public Exception? Failure { get; set; }

    /// <summary>Whether the failure may be that of another service, which a validator calls.</summary>
    public bool HasFailedAsynchronously { get; set; }

    /// <summary>The exceptions that something caught, and did not wrap in another.</summary>
    public Exception[] Swallowed => field ??=
    [
        .. _lastReadNameByException.Keys.Except<Exception>(
            [Failure!, .. _lastReadNameByException.Keys.Select(static thrown => thrown.InnerException!)], ReferenceEqualityComparer.Instance),
    ];

    public static Exception Unwrap(Exception thrown) => thrown is TargetInvocationException { InnerException: { } cause } ? cause : thrown;

    /// <param name="thrown">The exception.</param>
    /// <param name="lastReadName">The name that was read last, if it is that of a live setting.</param>
    public void RecordThrown(Exception thrown, string? lastReadName) => _lastReadNameByException.TryAdd(thrown, lastReadName);

    /// <summary>The likely cause of an exception. The binder wraps what a converter or a setter throws, right after it has read the value.</summary>
    public string? SuspectOf(Exception thrown) => thrown.InnerException is null ? null : _lastReadNameByException.GetValueOrDefault(thrown);

    /// <summary>The swallowed exceptions beyond those of another attempt. Each one there excuses only one here, as each may be an element.</summary>
    public IEnumerable<Exception> SwallowedBeyond<TKind>(BindingAttempt other, Func<Exception, TKind> kindOf)
    {
        ILookup<TKind, Exception> excused = other.Swallowed.ToLookup(kindOf);
        return Swallowed.GroupBy(kindOf).SelectMany(kind => kind.Skip(excused[kind.Key].Count()));
    }
}
