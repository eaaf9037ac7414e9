namespace RaftKv.Objects;

/// <summary>
/// The state of a <see cref="ReplicatedObject{TState}"/> that supports migrations. Use it for changes that do more than add properties or commands.
/// </summary>
/// <remarks>
/// A migration runs once, at one position in the object's log, after every replica has been upgraded. Until then, the new build applies commands to
/// the old version of the state. If you change a command's behavior, make it check <see cref="Version"/>, so that earlier commands replay with their
/// original behavior.
/// </remarks>
public interface IVersionedState
{
    /// <summary>The last migration that was applied. Implement it as a stored property without an initializer; only RaftKv sets it.</summary>
    /// <value>0 for a new state, and for one that was stored before the type had migrations.</value>
    int Version { get; set; }

    /// <summary>The number of migrations in this build. The build refuses to open a state of a later version.</summary>
    int LatestVersion { get; }

    /// <summary>
    /// The version to migrate to. To allow a rollback, ship a migration with this value below <see cref="LatestVersion"/>, and raise it in the next
    /// release.
    /// </summary>
    /// <value>Default <see cref="LatestVersion"/>.</value>
    int TargetVersion => LatestVersion;

    /// <summary>Converts the state from the previous version. Like a command, it must be deterministic.</summary>
    /// <param name="version">1 to <see cref="LatestVersion"/>.</param>
    void MigrateTo(int version);
}
