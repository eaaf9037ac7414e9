namespace RaftKv.Load.Databases;

/// <summary>A system that an <see cref="Application"/> uses for locks.</summary>
internal interface ILockBackend
{
    /// <summary>Acquires a lock, and releases it.</summary>
    Task LockAsync(int number);
}
