using System.Runtime.CompilerServices;

namespace RaftKv.Objects;

/// <summary>Tells the fault of an object's replica from that of its store, which has the same <see cref="RaftKvError"/>.</summary>
internal static class ObjectFaults
{
    // By the cause, which every exception that reports the fault has as its inner exception.
    private static readonly ConditionalWeakTable<Exception, Func<bool>> Causes = [];

    public static void Add(Exception cause, Func<bool> persists) => Causes.AddOrUpdate(cause, persists);

    /// <summary>If an exception comes from a faulted replica, returns a function that tells whether the replica still has a fault.</summary>
    public static Func<bool>? Find(Exception? thrown)
    {
        for (; thrown is not null; thrown = thrown.InnerException)
        {
            if (Causes.TryGetValue(thrown, out Func<bool>? persists))
                return persists;
        }
        return null;
    }
}
