using Microsoft.Extensions.Logging;

namespace RaftKv.Objects;

/// <summary>The problems that do not stop a replica, most urgent first.</summary>
internal enum ObjectWarningKind
{
    HungCommand,
    Serialization,
    Divergence,
    Migration,
    UnknownProperties,
    NoSpace,
}

/// <summary>A replica's current warnings. Each is logged when it is raised. Thread-safe.</summary>
internal sealed class ObjectWarningTracker(ILogger logger, string objectName)
{
    private readonly string?[] _warningsByKind = new string?[(int)ObjectWarningKind.NoSpace + 1];

    /// <summary>The most urgent warning; null if there is none.</summary>
    public string? MostUrgentWarning => Array.Find(_warningsByKind, static text => text is not null);

    /// <summary>Whether a warning reports that this replica can store no snapshot.</summary>
    public bool BlocksSnapshots => Has(ObjectWarningKind.Serialization) || Has(ObjectWarningKind.UnknownProperties) || Has(ObjectWarningKind.NoSpace);

    public bool Has(ObjectWarningKind kind) => _warningsByKind[(int)kind] is not null;

    /// <summary>Sets a warning, or clears it with null.</summary>
    public void Set(ObjectWarningKind kind, string? text, Exception? cause = null)
    {
        if (Interlocked.Exchange(ref _warningsByKind[(int)kind], text) == text || text is null)
            return;
        if (kind == ObjectWarningKind.Serialization)
            ObjectLogMessages.NotSerialized(logger, text, cause);
        else if (kind == ObjectWarningKind.Divergence)
            ObjectLogMessages.Diverged(logger, text);
        else
            ObjectLogMessages.Warned(logger, text, cause);
    }

    public void ReportDivergence(string finding) => Set(
        ObjectWarningKind.Divergence,
        $"The object '{objectName}' is not deterministic: {finding}. An Apply must not use the clock, "
        + "random numbers or anything else beside its command and the state, and a query must not change the state. "
        + "Change what a command does only with a new state version (IVersionedState).");
}
