using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;

namespace RaftKv;

/// <summary>An activity source, whose listeners' exceptions are reported and not thrown.</summary>
[SuppressMessage("Design", "CA1001", Justification = "A source lasts as long as the process.")]
internal sealed class GuardedActivitySource
{
    private readonly ActivitySource? _source;

    public GuardedActivitySource(string name)
    {
        try
        {
            _source = new ActivitySource(name);
        }
        catch (Exception failure)
        {
            ObserverFailureReporter.ActivityListeners.Report(failure);
            _source = FindRegistered(name);
        }
    }

    public bool HasListeners => _source?.HasListeners() == true;

    public bool Wraps(ActivitySource source) => source == _source;

    /// <summary>Starts an activity. Returns null if no listener samples it, or if a sampler throws.</summary>
    public GuardedActivity? Start(
        string name, ActivityKind kind = ActivityKind.Internal, ActivityContext parent = default, KeyValuePair<string, object?>[]? tags = null,
        ActivityLink[]? links = null)
    {
        try
        {
            return _source?.CreateActivity(name, kind, parent, tags, links) is { } activity ? new GuardedActivity(activity) : null;
        }
        catch (Exception samplerFailure)
        {
            ObserverFailureReporter.ActivityListeners.Report(samplerFailure);
            return null;
        }
    }

    // The constructor registers the source before it calls the listeners. Using that source keeps the traces of the listeners that work.
    private static ActivitySource? FindRegistered(string name)
    {
        ActivitySource? newest = null;
        using ActivityListener finder = new();
        finder.ShouldListenTo = source =>
        {
            if (source.Name == name)
                newest = source;
            return false;
        };
        ActivitySource.AddActivityListener(finder);
        return newest;
    }
}
