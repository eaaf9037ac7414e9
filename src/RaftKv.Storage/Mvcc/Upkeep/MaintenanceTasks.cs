namespace RaftKv.Storage.Mvcc;

/// <summary>The tasks of <see cref="StoreMaintenanceRunner"/>. None of them changes what a read returns.</summary>
[Flags]
internal enum MaintenanceTasks
{
    None = 0,
    Sweep = 1,
    Shrink = 2,
    Clean = 4,
    Merge = 8,
    UpgradeValues = 16,
}
