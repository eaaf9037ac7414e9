using System.Runtime.CompilerServices;

namespace RaftKv.Objects;

/// <summary>Distinguishes the fault of an object replica from a fault of its store. Both have the same <see cref="RaftKvError"/>.</summary>
internal static class ObjectFaultRegistry
{
    // Keyed by the fault's cause, which is an inner exception of every exception that reports the fault.
    private static readonly ConditionalWeakTable<Exception, Func<bool>> FaultChecksByCause = [];

    public static void Add(Exception cause, Func<bool> isStillFaulted) => FaultChecksByCause.AddOrUpdate(cause, isStillFaulted);

    /// <summary>If an exception comes from a faulted replica, returns a function that tells whether the replica still has a fault.</summary>
    public static Func<bool>? FindFaultCheck(Exception? exception)
    {
        for (; exception is not null; exception = exception.InnerException)
        {
            if (FaultChecksByCause.TryGetValue(exception, out Func<bool>? isStillFaulted))
                return isStillFaulted;
        }
        return null;
    }
}
