namespace RaftKv.Etcd.Users;

/// <summary>Marks a request whose user satisfies <see cref="EtcdApiOptions.AccessPolicy"/>.</summary>
internal sealed class AccessPolicyFeature;
