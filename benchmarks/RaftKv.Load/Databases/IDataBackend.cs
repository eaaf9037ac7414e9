namespace RaftKv.Load.Databases;

/// <summary>A system that an <see cref="Application"/> also uses for queues and hot keys.</summary>
internal interface IDataBackend : ILockBackend
{
    /// <summary>Whether this process is the leader of its cluster.</summary>
    bool IsLeader { get; }

    /// <summary>Commits a value of 256 bytes under a numbered key.</summary>
    Task PutAsync(int number);

    Task EnqueueAsync(string queue);

    /// <summary>Enqueues a backlog in the fastest way.</summary>
    Task FillAsync(string queue, int count);

    /// <summary>Enqueues a backlog whose items take turns among the groups of <see cref="Deliveries.GroupedQueue"/>.</summary>
    Task FillGroupsAsync(int count);

    /// <summary>Reads a number, increments it in the application, and writes it.</summary>
    Task UpdateAsync();

    /// <summary>Increments a counter.</summary>
    Task AddAsync();
}
