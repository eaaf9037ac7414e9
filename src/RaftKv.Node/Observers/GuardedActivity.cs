using System.Diagnostics;

namespace RaftKv;

/// <summary>A started activity, whose listeners' exceptions are reported and not thrown. Disposing of it stops the activity.</summary>
internal sealed class GuardedActivity : IDisposable
{
    private readonly Activity? _previous = Current;

    /// <summary>Starts an activity. It becomes the current one even if a listener throws.</summary>
    public GuardedActivity(Activity activity)
    {
        Activity = activity;
        try
        {
            activity.Start();
        }
        catch (Exception failure)
        {
            ObserverFailureReporter.ActivityListeners.Report(failure);
        }
    }

    /// <summary>The current activity. Setting it calls the handlers of <see cref="Activity.CurrentChanged"/>.</summary>
    public static Activity? Current
    {
        get
        {
            try
            {
                return Activity.Current;
            }
            catch (TypeInitializationException failure)
            {
                // The type's initializer creates a source, and so calls the listeners.
                ObserverFailureReporter.ActivityListeners.Report(failure);
                return null;
            }
        }

        set
        {
            try
            {
                Activity.Current = value;
            }
            catch (Exception failure)
            {
                ObserverFailureReporter.ActivityListeners.Report(failure);
            }
        }
    }

    public Activity Activity { get; }

    /// <summary>Starts an activity that has no parent and is not sampled, without making it current. Returns null if that is impossible.</summary>
    public static Activity? StartUnsampledRoot(string name)
    {
        Activity? callerActivity = Current;
        Activity? root = null;
        Current = null;
        ObserverFailureReporter.ActivityListeners.Run(() => root = new GuardedActivity(new Activity(name) { IsAllDataRequested = false }).Activity);
        Current = callerActivity;
        return root;
    }

    public GuardedActivity SetTag(string key, object? value)
    {
        Activity.SetTag(key, value);
        return this;
    }

    public void Dispose()
    {
        try
        {
            Activity.Dispose();
        }
        catch (Exception stopFailure)
        {
            ObserverFailureReporter.ActivityListeners.Report(stopFailure);
            // .NET restores the previous activity only after the listeners have returned.
            Current = _previous;
        }
    }
}
