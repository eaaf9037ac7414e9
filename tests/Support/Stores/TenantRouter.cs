using System.Reflection;

namespace RaftKv.Tests.Support;

/// <summary>A decorator that asks a function for the store of each call.</summary>
public class TenantRouter : DispatchProxy
{
    private IKeyValueStore _inner = null!;
    private Func<string, IKeyValueStore> _route = null!;

    public static IKeyValueStore Around(IKeyValueStore inner, Func<string, IKeyValueStore>? route = null)
    {
        IKeyValueStoreDecorator decorator = Create<IKeyValueStoreDecorator, TenantRouter>();
        ((TenantRouter)decorator)._inner = inner;
        ((TenantRouter)decorator)._route = route ?? (_ => inner);
        return decorator;
    }

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) => targetMethod!.DeclaringType == typeof(IKeyValueStoreDecorator)
        ? _inner
        : targetMethod.Invoke(_route(targetMethod.Name), BindingFlags.DoNotWrapExceptions, null, args, null);
}
